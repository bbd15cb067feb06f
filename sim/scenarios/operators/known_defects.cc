#include "sim/scenarios/operators/features.h"

namespace starling::sim {

std::span<const KnownDefect> known_defects() {
  using enum Feature;
  constexpr Features outages{partition,     udp_blocked,     backbone_blocked,    pause,
                             slow_consumer, leave_in_outage, split_without_seeds, flapping_link};
  // clang-format off
  static const std::vector<KnownDefect> defects{
      {"future-timestamp-persists-in-cells", Rule::earlier_write_wins,
       {cells, kv, wrong_clock}, outages | Features{loss, jitter, competing_traffic}, {steps_in_faults}, 282},
      {"restart-in-cells-skips-events", Rule::skipped_by_restart,
       {cells, data_dir}, {handlers}, {events, rolling_restart}, 2},
      {"reverted-vm-in-cells-loses-events", Rule::event_lost,
       {cells}, {reverted_vm}, {events}, 1},
      {"directory-starts-without-a-cell", Rule::ready_without_members,
       {cells, lookups, steps_in_faults}, {backbone_blocked}, {rolling_restart}, 1},
      {"cells-reorder-events", Rule::out_of_order,
       {cells, events, steps_in_faults}, outages, {rolling_restart}, 215},
      {"cut-off-cell-leaves", Rule::event_lost,
       {cells, events}, {leave_in_outage}, {backbone_blocked, steps_in_faults}, 204},
      {"cells-do-not-repair-large-events", Rule::event_late,
       {cells}, {large_events}, {events, rack_loss, rack_restart}, 5},
  };
  // clang-format on
  return defects;
}

}  // namespace starling::sim
