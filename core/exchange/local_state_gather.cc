#include "core/exchange/local_state_gather.h"

#include "core/exchange/local_state.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"

namespace starling {

bool start_gathering(ShardState& shard, Instant now) {
  if (shard.alone()) return false;
  if (under_way(shard, Purpose::image)) return true;
  shard.image.parts = {};
  ask_shards(shard, now, Purpose::image, other_shards(shard),
             [](ShardState& asker, ShardId shard_id, std::uint64_t number) {
               post(asker, shard_id, shard_messages::LocalStateRequest{.request = number});
             });
  return true;
}

void give_local_state(ShardState& shard, ShardId to,
                      const shard_messages::LocalStateRequest& mail) {
  // Asked once more: shard 0 may be reading it already.
  if (mail.request != shard.image.request) {
    shard.image.part = write_local_state_part(shard, false, shard.image.part_buffer);
    shard.image.request = mail.request;
  }
  post(shard, to, shard_messages::LocalState{.request = mail.request, .part = &shard.image.part});
}

bool take_local_state(ShardState& shard, ShardId from, const shard_messages::LocalState& mail) {
  if (!awaits(shard, Purpose::image, from, mail.request)) return false;
  // The ring's release and acquire have made what lies there visible; its owner leaves it alone
  // until it is asked for the next gathering, which we do.
  shard.image.parts[static_cast<std::size_t>(from)] = *mail.part;
  return take_answer(shard, Purpose::image, from, mail.request);
}

}  // namespace starling
