// The protocol components of one shard, to which its input is dispatched. Owned by ShardImpl.
#pragma once

#include "core/cluster_time/time_keeper.h"
#include "core/coordinates/coordinates.h"
#include "core/detector/detector.h"
#include "core/event_gossip/event_gossip.h"
#include "core/events/sender_logs.h"
#include "core/gossip/gossip.h"
#include "core/keys/keys.h"
#include "core/membership/membership.h"
#include "core/messaging/messaging.h"
#include "core/query/query.h"
#include "core/stats/stats.h"
#include "core/sync/sync.h"
#include "core/transport/reassembly.h"

namespace starling {

// The first timer id of each component that has timers, and the id after the last.
struct TimerLayout {
  explicit TimerLayout(const EngineOptions& options);
  std::uint32_t gossip, membership, event_gossip, sync, query, detector, logs, end;
};

struct Components {
  // Returns the number of timers, and of arena bytes, that all components need.
  static std::uint32_t timer_count(const EngineOptions& options);
  static std::size_t footprint(const EngineOptions& options);

  // `shard` must have timer_count() component timers, and must outlive this object.
  Components(Arena& arena, ShardState& shard, const EngineOptions& options, Instant start,
             RingWriter log_ring);

  // Passes an expired timer to the component that owns it.
  void fire(Instant now, TimerId id);
  DetectorDependencies detector_dependencies() {
    return {*coordinates, *gossip, *membership, *event_gossip, *sync};
  }

  const TimerLayout timers;
  // Each component may use those declared before it.
  const Component<CoordinateState> coordinates;
  const Component<GossipState> gossip;
  const Component<MembershipState> membership;
  const Component<EventGossipState> event_gossip;
  const Component<SyncState> sync;
  const Component<KeyState> keys;
  const Component<QueryState> query;
  const Component<StatsState> stats;
  Detector detector;
  SenderLogs logs;
  TimeKeeper time;
  const Component<MessagingState> messaging;
  Reassembly fragments;  // shard 0 only
};

}  // namespace starling
