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
  };
  // clang-format on
  return defects;
}

}  // namespace starling::sim
