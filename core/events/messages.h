// Messages between the SenderLogs of one node's shards. They travel inside shard_messages::Logs.
#pragma once

#include "core/events/state.h"

namespace starling {

namespace log_shard_messages {

// A message of wire/log_messages.h for the receiving shard, including its type byte.
struct Received {
  Endpoint from;
  Bytes message;
  bool fleet = false;  // it had the fleet's label
  static constexpr auto views = std::tuple(&Received::message);
};
// The sending shard's candidates for one branch of the tree.
struct Candidates {
  BranchId id{};
  Branch branch;
  bool of_cells = false;
};
// An event for Serf's buffer on shard 0. `head` follows the packet in which the event starts.
struct SerfCopy {
  LogHead head;
  std::uint8_t hops = 0;
  Bytes record;  // see wire/log_event.h
  static constexpr auto views = std::tuple(&SerfCopy::record);
};
// See route_log_head().
struct Head {
  LogHead head;
  Comparison::Peer from;
  LogOrigin origin = {};
};
// Asks the receiving shard to offer the logs in its custody.
struct Offer {};
// Follows the heads of the first complete comparison.
struct Surveyed {};

using Any = std::variant<Received, Candidates, SerfCopy, Head, Offer, Surveyed>;

}  // namespace log_shard_messages

// Sends `message` to another shard. Returns false, and counts a drop, if the queues are short of
// space. The rest of each queue is left to the failure detector and the membership protocols.
bool post_log_message(LogState& state, ShardId to, const log_shard_messages::Any& message);
// Decodes the record of a shard_messages::Logs. The views in the result point into `record`.
log_shard_messages::Any read_log_shard_message(Bytes record);

}  // namespace starling
