#include "core/exchange/local_state_gather.h"

#include "core/exchange/local_state.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"

namespace starling {

bool start_gathering(ShardState& shard, Instant now) {
  if (shard.alone()) return false;
  if (under_way(shard, Purpose::local_state)) return true;
  shard.local_state_gather.parts = {};
  ask_shards(shard, now, Purpose::local_state, other_shards(shard),
             [](ShardState& asker, ShardId shard_id, std::uint64_t number) {
               post(asker, shard_id, shard_messages::LocalStateRequest{.request = number});
             });
  return true;
}

void give_local_state(ShardState& shard, ShardId to,
                      const shard_messages::LocalStateRequest& mail) {
  // Do not rewrite the part for a repeated request: shard 0 may already be reading it.
  if (mail.request != shard.local_state_gather.request) {
    shard.local_state_gather.part =
        write_local_state_part(shard, false, shard.local_state_gather.part_buffer);
    shard.local_state_gather.request = mail.request;
  }
  post(shard, to,
       shard_messages::LocalState{.request = mail.request, .part = &shard.local_state_gather.part});
}

bool take_local_state(ShardState& shard, ShardId from, const shard_messages::LocalState& mail) {
  if (!awaits(shard, Purpose::local_state, from, mail.request)) return false;
  // The ring's release/acquire pair makes the part visible. Its owner does not modify it until this
  // shard starts the next gather.
  shard.local_state_gather.parts[static_cast<std::size_t>(from)] = *mail.part;
  return take_answer(shard, Purpose::local_state, from, mail.request);
}

}  // namespace starling
