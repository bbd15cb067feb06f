#include "core/sync/peer_choice.h"

#include "core/state/route.h"
#include "core/swim/scaling.h"
#include "core/sync/digest_sync.h"
#include "core/sync/stream_sessions.h"

namespace starling {

namespace {

// A shard's response that takes longer than this would overlap with the next request.
constexpr Duration peer_request_timeout = std::chrono::seconds(1);

template <PeerUse use>
void request_random_peer(ShardState& shard, ShardId shard_id, std::uint64_t number) {
  post(shard, shard_id, sync_messages::PeerRequest{.request = number, .use = use});
}

}  // namespace

void push_pull_tick(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  shard.wheel.arm(sync.timer(SyncTimer::push_pull),
                  now + push_pull_scale(shard.options.swim.push_pull_interval, shard.nodes()));
  const std::optional<Slot> peer = pick_sync_peer(shard, now, PeerUse::push_pull);
  if (peer) dial_push_pull(sync, now, shard.members.endpoint(*peer), {});
}

std::optional<Slot> pick_sync_peer(ShardState& shard, Instant now, PeerUse use) {
  const ShardId shard_id =
      shard.alone() ? shard.id
                    : shard.view->pick_shard(&ShardView::live_others, shard.rng, shard.id);
  if (shard_id == shard.id) return random_peer(shard);
  if (use == PeerUse::push_pull) {
    request_from_shards(shard, now, Purpose::push_pull_peer, bit_of(shard_id),
                        request_random_peer<PeerUse::push_pull>, peer_request_timeout);
  } else {
    request_from_shards(shard, now, Purpose::repair_peer, bit_of(shard_id),
                        request_random_peer<PeerUse::event_repair>, peer_request_timeout);
  }
  return std::nullopt;
}

void report_random_peer(ShardState& shard, ShardId to, const sync_messages::PeerRequest& message) {
  sync_messages::Peer answer{.request = message.request, .use = message.use};
  if (const std::optional<Slot> peer = random_peer(shard)) {
    answer.found = true;
    answer.at = shard.members.endpoint(*peer);
    answer.name = shard.members.name(*peer);
  }
  post(shard, to, answer);
}

std::optional<Slot> random_peer(ShardState& shard) {
  std::array<Slot, 1> chosen;
  const std::size_t count = shard.peers.sample(shard.rng, chosen, [&](Slot slot) {
    return shard.is_self(slot) || shard.members.state(slot) != MemberState::alive;
  });
  if (count == 0) return std::nullopt;
  return chosen[0];
}

void repair_events(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  if (const std::optional<Slot> peer = pick_sync_peer(shard, now, PeerUse::event_repair)) {
    repair_events_from(sync, now, shard.members.name(*peer), shard.members.endpoint(*peer));
  }
}

void repair_events_from(SyncState& sync, Instant now, std::string_view name, const Endpoint& peer) {
  if (repair_without_stream(sync.event_gossip, name, peer)) return;
  // A Serf peer responds with all members, which is cheap only in a small cluster. In a large
  // cluster, ping first to learn whether the peer is a starling peer.
  if (sync.shard.nodes() <= small_cluster_max) {
    return dial_push_pull(sync, now, peer, {.events_only = true});
  }
  if (sync.shard.digests) compare_with(sync, now, name, peer);
}

void start_push_pulls(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  const Duration interval = shard.options.swim.push_pull_interval;
  if (interval <= Duration::zero() || shard.id != shard_zero) return;
  // A random offset keeps nodes that started together from synchronizing their push/pulls.
  const std::uint64_t offset = shard.rng.below(static_cast<std::uint64_t>(interval.count()));
  shard.wheel.arm(sync.timer(SyncTimer::push_pull),
                  now + Duration(static_cast<std::int64_t>(offset)) + interval);
}

}  // namespace starling
