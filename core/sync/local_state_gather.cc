#include "core/sync/local_state_gather.h"

#include "core/state/route.h"
#include "core/state/shard_requests.h"
#include "core/sync/local_state.h"

namespace starling {

bool start_gathering(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  if (shard.alone()) return false;
  if (request_pending(shard, Purpose::local_state)) return true;
  std::ranges::fill(sync.local_state_gather.parts, nullptr);
  request_from_shards(shard, now, Purpose::local_state, other_shards(shard),
                      [](ShardState& requester, ShardId shard_id, std::uint64_t number) {
                        post(requester, shard_id,
                             sync_messages::LocalStateRequest{.request = number});
                      });
  return true;
}

namespace {

void send_local_state_part(SyncState& sync) {
  post(sync.shard, shard_zero,
       sync_messages::LocalState{.request = sync.local_state_gather.request,
                                 .part = &sync.sessions.encoder().state.part()});
}

}  // namespace

void begin_local_state_part(SyncState& sync, const sync_messages::LocalStateRequest& message) {
  LocalStateGather& gather = sync.local_state_gather;
  // Do not rewrite the part for a repeated request: shard 0 may already be reading it.
  if (std::exchange(gather.request, message.request) != message.request) {
    sync.sessions.encoder().state.begin({});
    gather.writing = true;
  }
  if (!gather.writing) send_local_state_part(sync);
}

bool continue_local_state_part(SyncState& sync, Instant now, const Budget& budget) {
  if (!sync.local_state_gather.writing) return false;
  while (!sync.sessions.encoder().state.step(now)) {
    if (budget.spent()) return true;
  }
  sync.local_state_gather.writing = false;
  send_local_state_part(sync);
  return false;
}

bool receive_local_state_part(SyncState& sync, ShardId from,
                              const sync_messages::LocalState& message) {
  if (!awaits(sync.shard, Purpose::local_state, from, message.request)) return false;
  // The ring's release/acquire pair makes the part visible. Its owner does not modify it until this
  // shard starts the next gather.
  sync.local_state_gather.parts[static_cast<std::size_t>(from)] = message.part;
  return record_shard_response(sync.shard, Purpose::local_state, from, message.request);
}

}  // namespace starling
