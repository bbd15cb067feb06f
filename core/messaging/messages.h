// The messages that core/messaging sends between shards.
#pragma once

#include "core/state/shard_queues.h"

namespace starling::messaging_messages {

// For shard 0: a reliable commands::SendMessage whose recipient was found at `at`.
struct ReliableMessage {
  std::uint64_t request_id = 0;
  NameHash to{};
  Endpoint at;
  Bytes payload, borrowed_payload;
  static constexpr auto views = std::tuple(&ReliableMessage::payload);
  static constexpr bool low_priority = true;
};

using Codec = ChannelRecords<Channel::messaging, std::variant<ReliableMessage>>;
Codec records_of(const auto& message);

}  // namespace starling::messaging_messages
