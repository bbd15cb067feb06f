#include "core/shard/components.h"

namespace starling {

namespace {

std::size_t fragmented_bytes_max(const EngineOptions& options) {
  constexpr std::size_t header_bytes = 32;
  return std::max({options.tx_buffer_bytes(), options.serf.query_bytes_max + header_bytes,
                   options.serf.query_response_bytes_max + header_bytes});
}

}  // namespace

TimerLayout::TimerLayout(const EngineOptions& options)
    : gossip(first_component_timer),
      membership(gossip + gossip_needs(options).timers),
      event_gossip(membership + membership_needs(options).timers),
      sync(event_gossip + event_gossip_needs(options).timers),
      query(sync + sync_needs(options).timers),
      detector(query + query_needs(options).timers),
      logs(detector + Detector::timer_count(options.capacity)),
      end(logs + SenderLogs::timer_count(options.capacity)) {}

std::uint32_t Components::timer_count(const EngineOptions& options) {
  return TimerLayout(options).end - first_component_timer;
}

std::size_t Components::footprint(const EngineOptions& options) {
  std::size_t bytes = Detector::footprint(options) + SenderLogs::footprint(options) +
                      Reassembly::footprint(fragmented_bytes_max(options));
  for (const auto needs : {coordinates_needs, gossip_needs, membership_needs, event_gossip_needs,
                           sync_needs, query_needs, stats_needs, messaging_needs}) {
    bytes += needs(options).arena_bytes;
  }
  return bytes;
}

Components::Components(Arena& arena, ShardState& shard, const EngineOptions& options, Instant start,
                       RingWriter log_ring)
    : timers(options),
      coordinates(make_coordinates({arena, shard, options, start})),
      gossip(make_gossip({arena, shard, options, start, timers.gossip})),
      membership(make_membership({arena, shard, options, start, timers.membership}, *coordinates)),
      event_gossip(make_event_gossip({arena, shard, options, start, timers.event_gossip})),
      sync(make_sync({arena, shard, options, start, timers.sync}, *membership, *event_gossip)),
      keys(make_keys({arena, shard, options, start})),
      query(make_query({arena, shard, options, start, timers.query})),
      stats(make_stats({arena, shard, options, start}, *sync)),
      detector(arena, shard, detector_dependencies(), timers.detector),
      logs(arena, shard, *event_gossip, std::move(log_ring), timers.logs, start),
      time(shard, logs, start),
      messaging(make_messaging({arena, shard, options, start}, *sync)),
      fragments(arena, fragmented_bytes_max(options)) {}

void Components::fire(Instant now, TimerId id) {
  const auto number = static_cast<std::uint32_t>(id);
  if (number >= timers.logs) {
    logs.on_timer(now, id);
  } else if (number >= timers.detector) {
    detector.on_timer(now, id);
  } else if (number >= timers.query) {
    on_timer(*query, now, id);
  } else if (number >= timers.sync) {
    on_timer(*sync, now, id);
  } else if (number >= timers.event_gossip) {
    const EventSync next = on_timer(*event_gossip, now, id);
    if (next == EventSync::repair) repair_events(*sync, now);
    if (next == EventSync::survey) survey_events(*sync, now);
  } else if (number >= timers.membership) {
    on_timer(*membership, now, id);
  } else {
    on_timer(*gossip, now, id);
  }
}

}  // namespace starling
