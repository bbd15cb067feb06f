#include "core/sync/local_state_gather.h"

#include "core/state/route.h"
#include "core/state/shard_requests.h"
#include "core/sync/local_state.h"

namespace starling {

bool start_gathering(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  if (shard.alone()) return false;
  if (request_pending(shard, Purpose::local_state)) return true;
  std::ranges::fill(sync.local_state_gather.parts, LocalStatePart{});
  request_from_shards(shard, now, Purpose::local_state, other_shards(shard),
                      [](ShardState& requester, ShardId shard_id, std::uint64_t number) {
                        post(requester, shard_id,
                             sync_messages::LocalStateRequest{.request = number});
                      });
  return true;
}

void send_local_state_part(SyncState& sync, ShardId to,
                           const sync_messages::LocalStateRequest& message) {
  // Do not rewrite the part for a repeated request: shard 0 may already be reading it.
  if (message.request != sync.local_state_gather.request) {
    sync.local_state_gather.part =
        write_local_state_part(sync.shard, false, sync.local_state_gather.part_buffer);
    sync.local_state_gather.request = message.request;
  }
  post(
      sync.shard, to,
      sync_messages::LocalState{.request = message.request, .part = &sync.local_state_gather.part});
}

bool receive_local_state_part(SyncState& sync, ShardId from,
                              const sync_messages::LocalState& message) {
  if (!awaits(sync.shard, Purpose::local_state, from, message.request)) return false;
  // The ring's release/acquire pair makes the part visible. Its owner does not modify it until this
  // shard starts the next gather.
  sync.local_state_gather.parts[static_cast<std::size_t>(from)] = *message.part;
  return record_shard_response(sync.shard, Purpose::local_state, from, message.request);
}

}  // namespace starling
