#include "core/exchange/event_repair.h"

#include "core/exchange/digest_sync.h"
#include "core/exchange/event_fetch.h"
#include "core/exchange/stream_sessions.h"
#include "core/members/user_events.h"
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

void event_repair_due(ShardState& shard, Instant now) {
  EventRepair& repair = shard.event_repair;
  if (repair.tries == tries_max || !shard.events.misses(repair.from, repair.to)) {
    return check_event_gaps(shard, now);
  }
  ++repair.tries;
  const Duration slow_interval =
      std::max(shard.options.swim.push_pull_interval / repairs_per_push_pull, gossip_time(shard));
  const bool soon = gossips_by_ids(shard) && repair.tries <= fast_tries;
  const Duration again = soon ? shard.options.swim.gossip_interval : slow_interval;
  shard.wheel.arm(timer(FixedTimer::event_repair), now + again);
  ++shard.counters.repair_syncs;
  if (const std::optional<Slot> peer = pick_sync_peer(shard, now, PeerUse::event_repair)) {
    repair_events_from(shard, now, shard.members.name(*peer), shard.members.endpoint(*peer));
  }
}

void repair_events_from(ShardState& shard, Instant now, std::string_view name,
                        const Endpoint& peer) {
  // The first slow attempt uses a stream, because lists omit events too large for a datagram.
  const bool soon = gossips_by_ids(shard) && shard.event_repair.tries <= fast_tries;
  if (shard.sync && shard.event_repair.tries != fast_tries + 1 && is_starling_peer(shard, name)) {
    return send_event_list(shard, now, peer);
  }
  if (soon) return;  // too early to use a stream with a Serf peer
  // A Serf peer responds with all members, which is cheap only in a small cluster. In a large
  // cluster, ping first to learn whether the peer is a starling peer.
  if (shard.nodes() <= small_cluster_max) {
    return dial_push_pull(shard, now, peer, {.events_only = true});
  }
  if (shard.sync) compare_with(shard, now, name, peer);
}

}  // namespace starling
