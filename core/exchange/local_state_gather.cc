#include "core/exchange/local_state_gather.h"

#include "core/exchange/local_state.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"

namespace starling {

bool start_gathering(ShardState& shard, Instant now) {
  if (shard.alone()) return false;
  if (request_pending(shard, Purpose::local_state)) return true;
  shard.local_state_gather.parts = {};
  request_from_shards(shard, now, Purpose::local_state, other_shards(shard),
                      [](ShardState& requester, ShardId shard_id, std::uint64_t number) {
                        post(requester, shard_id,
                             shard_messages::LocalStateRequest{.request = number});
                      });
  return true;
}

void send_local_state_part(ShardState& shard, ShardId to,
                           const shard_messages::LocalStateRequest& message) {
  // Do not rewrite the part for a repeated request: shard 0 may already be reading it.
  if (message.request != shard.local_state_gather.request) {
    shard.local_state_gather.part =
        write_local_state_part(shard, false, shard.local_state_gather.part_buffer);
    shard.local_state_gather.request = message.request;
  }
  post(shard, to,
       shard_messages::LocalState{.request = message.request,
                                  .part = &shard.local_state_gather.part});
}

bool receive_local_state_part(ShardState& shard, ShardId from,
                              const shard_messages::LocalState& message) {
  if (!awaits(shard, Purpose::local_state, from, message.request)) return false;
  // The ring's release/acquire pair makes the part visible. Its owner does not modify it until this
  // shard starts the next gather.
  shard.local_state_gather.parts[static_cast<std::size_t>(from)] = *message.part;
  return record_shard_response(shard, Purpose::local_state, from, message.request);
}

}  // namespace starling
