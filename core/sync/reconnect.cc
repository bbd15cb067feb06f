#include "core/sync/reconnect.h"

#include <algorithm>

#include "core/state/route.h"
#include "core/sync/digest_sync.h"

namespace starling {

void reconnect_tick(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  shard.wheel.arm(sync.timer(SyncTimer::reconnect), now + shard.options.serf.reconnect_interval);
  if (!shard.any_hosted_staying()) return;
  // Each shard tries its own failed members, with a probability proportional to its share of the
  // live members. The total rate then equals that of a single shard. If no peer is alive, every
  // shard tries.
  const std::uint32_t others = shard.alone() ? 0 : shard.view->live_others();
  if (others > 0 && shard.rng.below(others) >= std::max(1u, shard.serf.counts().alive)) return;
  const std::optional<Slot> candidate = shard.serf.reconnect_candidate(shard.rng);
  if (!candidate) return;
  const Endpoint at = shard.members.endpoint(*candidate);
  shard.report.trace(now, TraceKind::reconnect,
                     {.name = shard.members.name(*candidate), .endpoint = at}, shard.counters);
  dial_again(sync, now, at);
}

void dial_again(SyncState& sync, Instant now, const Endpoint& at) {
  if (sync.shard.id == shard_zero) return dial_join(sync, now, at, {.join = true});
  post(sync.shard, shard_zero, sync_messages::Dial{.at = at});
}

void start_reconnects(SyncState& sync, Instant now) {
  const Duration interval = sync.shard.options.serf.reconnect_interval;
  if (interval > Duration::zero())
    sync.shard.wheel.arm(sync.timer(SyncTimer::reconnect), now + interval);
}

void join_peer(SyncState& sync, Instant now, std::uint64_t request_id,
               const commands::Join& command) {
  if (!sync.shard.any_hosted_staying()) {
    return sync.shard.report.done(now, request_id, CommandResult::not_alive);
  }
  on_join_started(sync.event_gossip, command.ignore_old);
  dial_join(sync, now, command.at,
            {.join = true,
             .announce = command.announce,
             .ignore_old = command.ignore_old,
             .enter_time = true,
             .first_join = !sync.shard.has_live_peers(),
             .request_id = request_id});
}

void ping_member(SyncState& sync, Instant now, std::uint64_t request_id,
                 const commands::PingMember& command) {
  ShardState& shard = sync.shard;
  std::array<std::byte, sizeof(Session::ping_text)> buffer;
  Writer out(buffer);
  const SequenceNumber sequence = shard.next_sequence();
  encode(Ping{.sequence = sequence, .node = command.name, .source = {}}, out);
  const Instant deadline = now + std::min(command.timeout, shard.options.swim.stream_timeout);
  if (!out.ok() ||
      !dial_ping(sync, now, command.at, {sequence, deadline, out.written(), request_id})) {
    shard.report.done(now, request_id, CommandResult::no_capacity);
  }
}

}  // namespace starling
