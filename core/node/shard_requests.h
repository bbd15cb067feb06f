// Requests: what a shard wants of the others, asked for until each has answered.
//
// Mail is lost while a ring is full (shard_queues.h), so whoever waits for an answer must ask
// again, or it would wait for ever. A request has a number, which its answers repeat, so that one
// that comes late or twice does no harm. It has a purpose, and for each a shard has one request at
// a time. One timer asks again those that have not answered, and gives up on requests whose time is
// over.
//
// Commands are not requests: no command is taken before the rings have room for what it makes the
// shards tell each other (takes_commands in shard/shard_messages_in.h). Nor are relays and jurors,
// which a probe or a jury wants within half a second: a lost one is one fewer.
#pragma once

#include <bit>
#include <concepts>

#include "core/node/shard_state.h"

namespace starling {

constexpr std::uint32_t bit_of(ShardId shard_id) {
  return 1u << static_cast<unsigned>(shard_id);
}
// All shards but this one, as a bit mask.
constexpr std::uint32_t other_shards(const ShardState& shard) {
  const std::uint32_t all = shard.shards == 32 ? ~0u : (1u << shard.shards) - 1;
  return all & ~bit_of(shard.id);
}
template <std::invocable<ShardId> Fn>
void for_each_shard(std::uint32_t shards, Fn&& fn) {
  for (; shards != 0; shards &= shards - 1) {
    fn(ShardId{static_cast<std::uint8_t>(std::countr_zero(shards))});
  }
}

// Asks these shards, at once and again until they have answered or `patience` is over. A request of
// the same purpose that still runs is given up. Returns its number.
std::uint64_t ask_shards(ShardState& shard, Instant now, Purpose purpose, std::uint32_t shards,
                         Request::Ask ask, Duration patience = Duration::max());
// A shard has answered. True: it is the last that was missing.
bool take_answer(ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number);
// Whether a shard's answer to the request of this number is awaited.
bool awaits(const ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number);
// Whether any answer is missing.
bool under_way(const ShardState& shard, Purpose purpose);
// Nobody is asked any more.
void give_up(ShardState& shard, Purpose purpose);
// The timer.
void ask_again(ShardState& shard, Instant now);

}  // namespace starling
