// The messages of core/query between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace query_messages {

// A Serf message to relay through `members` random members of the receiving shard.
struct ResponseRelays {
  std::uint32_t members = 0;
  Bytes message;
  static constexpr auto views = std::tuple(&ResponseRelays::message);
  static constexpr bool low_priority = true;
};

// A QueryReplies to repeat, if the receiving shard lists its originator at that address.
struct RepeatedReplies {
  NameHash originator{};
  Endpoint at;
  bool narrow = false;
  Bytes message;
  static constexpr auto views = std::tuple(&RepeatedReplies::message);
  static constexpr bool low_priority = true;
};

using Any = std::variant<ResponseRelays, RepeatedReplies>;
using Codec = ChannelRecords<Channel::query, Any>;
Codec records_of(const auto& message);

}  // namespace query_messages

}  // namespace starling
