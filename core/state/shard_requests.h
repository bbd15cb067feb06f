// Reliable requests from one shard to others, resent until every shard has responded.
//
// Shard messages are dropped while a ring is full (shard_queues.h), so a shard that waits for a
// response must retry. Responses echo the request number, which makes late or duplicate responses
// harmless. A shard has at most one request per Purpose in flight. A single timer resends to the
// shards that have not responded and abandons expired requests.
//
// Commands do not use this mechanism, because a command is accepted only when the rings have space
// for its messages (accepts_commands in shard/shard_messages_in.h). Requests for relays and voters
// do not use it either: a probe needs them within half a second and tolerates a missing one.
#pragma once

#include <cstdint>
#include <functional>

#include "core/base/time.h"
#include "core/state/bucket_map.h"

namespace starling {

struct ShardState;

// The kinds of request that a shard sends to the other shards.
enum class Purpose : std::uint8_t {
  local_state,
  stats,
  keys,
  leave,
  push_pull_peer,
  repair_peer,
  pull,
  count
};

struct Request {
  // Sends the request to one shard. It may capture one reference; more could allocate.
  using Ask = std::function<void(ShardState& shard, ShardId shard_id, std::uint64_t number)>;
  Ask ask = nullptr;
  std::uint64_t number = 0;
  std::uint32_t missing = 0;  // bit mask of the shards that have not responded
  Instant until{};            // the request is abandoned at this time
};

// Sends a request to the shards in the mask `shards`, and resends it until they respond or
// `timeout` expires. Abandons any pending request with the same purpose. Returns the request
// number.
std::uint64_t request_from_shards(ShardState& shard, Instant now, Purpose purpose,
                                  std::uint32_t shards, Request::Ask ask,
                                  Duration timeout = Duration::max());
// Records a response. Returns true if it was the last one outstanding.
bool record_shard_response(ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number);
// Whether a response from shard `from` to request `number` is outstanding.
bool awaits(const ShardState& shard, Purpose purpose, ShardId from, std::uint64_t number);
// Whether any response is outstanding.
bool request_pending(const ShardState& shard, Purpose purpose);
// Abandons the request.
void cancel_request(ShardState& shard, Purpose purpose);
// Timer handler: resends pending requests.
void resend_requests(ShardState& shard, Instant now);

}  // namespace starling
