#include "core/event_gossip/event_repair.h"

#include "core/event_gossip/event_fetch.h"
#include "core/event_gossip/user_events.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// Maximum attempts per gap. The chosen member may have missed the event too, or may be new.
constexpr std::uint32_t tries_max = 4;
// The number of initial attempts that are only one gossip tick apart. Each costs one datagram.
constexpr std::uint32_t fast_tries = 2;
// Later attempts run at most this many times per push/pull interval.
constexpr int repairs_per_push_pull = 8;

// A member of another shard counts as a starling peer only if all live peers are.
bool is_starling_peer(const ShardState& shard, std::string_view name) {
  const std::optional<Slot> slot = shard.members.find(hash_name(name), name);
  if (slot) return speaks_extensions(shard.members.versions(*slot));
  return !shard.alone() && shard.view->live_starling_peers() == shard.view->live_others();
}

}  // namespace

bool event_repair_due(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  EventRepair& repair = event_gossip.repair;
  if (repair.tries == tries_max || !shard.events.misses(repair.from, repair.to)) {
    check_event_gaps(event_gossip, now);
    return false;
  }
  ++repair.tries;
  const Duration slow_interval =
      std::max(shard.options.swim.push_pull_interval / repairs_per_push_pull, gossip_time(shard));
  const bool soon = gossips_by_ids(shard) && repair.tries <= fast_tries;
  const Duration again = soon ? shard.options.swim.gossip_interval : slow_interval;
  shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_repair), now + again);
  ++shard.counters.repair_syncs;
  return true;
}

bool repair_without_stream(EventGossipState& event_gossip, std::string_view name,
                           const Endpoint& peer) {
  ShardState& shard = event_gossip.shard;
  // The first slow attempt uses a stream, because comparisons omit events too large for a datagram.
  const bool soon = gossips_by_ids(shard) && event_gossip.repair.tries <= fast_tries;
  if (shard.digests && event_gossip.repair.tries != fast_tries + 1 &&
      is_starling_peer(shard, name)) {
    compare_events_with(event_gossip, peer);
    return true;
  }
  return soon;  // too early to use a stream with a Serf peer
}

}  // namespace starling
