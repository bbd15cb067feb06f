#include "sim/scenarios/operators/features.h"

namespace starling::sim {

std::span<const KnownDefect> known_defects() {
  using enum Feature;
  constexpr Features outages{partition, udp_blocked,   backbone_blocked,
                             pause,     slow_consumer, leave_in_outage};
  // clang-format off
  static const std::vector<KnownDefect> defects{
      {"crash-loop-hides-crashes", Rule::crash_unreported,
       {detect}, {crash_loop}, {}, 1},
      {"restarted-peers-load-each-other", Rule::ready_without_members,
       {data_dir, lookups}, {simultaneous_starts}, {rack_loss, jitter}, 1},
      {"competing-traffic-starves-events", Rule::event_late,
       {competing_traffic}, {event_stream, large_events, order}, {}, 1},
      {"small-mtu-stalls-sender", Rule::event_late,
       {large_packets}, {small_mtu}, {events, large_events}, 2},
      {"restart-repeats-events", Rule::handled_twice,
       {data_dir}, {handlers}, {events, rejoin, rolling_restart}, 1},
      {"restart-skips-events", Rule::skipped_by_restart,
       {data_dir}, {handlers}, {events, rolling_restart}, 2},
      {"reverted-vm-loses-events", Rule::event_lost,
       {}, {reverted_vm}, {events}, 1},
      {"serf-reorders-events", Rule::out_of_order,
       {serf_peers}, {udp_blocked}, {events, jitter}, 55},
      {"lost-query-replies", Rule::reply_lost,
       {queries}, {loss, competing_traffic}, {}, 1},
      {"empty-replica-ready", Rule::ready_without_keys,
       {kv}, {udp_blocked}, {rolling_restart}, 3},
      {"future-timestamp-persists", Rule::earlier_write_wins,
       {kv, wrong_clock}, outages, {}, 21},
      {"wrong-clock-drops-signed-events", Rule::event_lost,
       {policy}, {wrong_clock}, {events}, 1},
      {"lost-cell-unreported", Rule::crash_unreported,
       {cells}, {subscriptions}, {rack_loss}, 1},
      {"blocked-backbone-empties-lookups", Rule::instance_missing,
       {cells, lookups}, {backbone_blocked}, {}, 1},
      {"emptied-cell-blocks-requests", Rule::cell_missing,
       {cells}, {empty_cell_requests}, {queries, empty_zone}, 10},
      {"cells-reorder-events", Rule::out_of_order,
       {cells, events}, outages, {rolling_restart}, 21},
      {"cut-off-cell-leaves", Rule::event_lost,
       {cells, events}, {backbone_blocked, leave_in_outage}, {}, 119},
      {"cells-do-not-repair-large-events", Rule::event_late,
       {cells}, {large_events}, {events, rack_loss, rack_restart}, 32},
  };
  // clang-format on
  return defects;
}

}  // namespace starling::sim
