// The messages of core/gossip between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace gossip_messages {

// A datagram body for a random member of the receiving shard. Consecutive bodies go to different
// members.
struct Gossip {
  bool starling_peers = false;  // true: prefer a starling peer; false: a Serf peer
  Bytes body;
  static constexpr auto views = std::tuple(&Gossip::body);
  static constexpr bool low_priority = true;
};

using Any = std::variant<Gossip>;
using Codec = ChannelRecords<Channel::gossip, Any>;
Codec records_of(const auto& message);

}  // namespace gossip_messages

}  // namespace starling
