// The messages of core/event_gossip between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace event_gossip_messages {

// One packet of an event gossip round. The receiving shard picks `members` starling peers once per
// round, and sends `body` to the one at index `member`.
struct Extension {
  std::uint64_t round = 0;
  std::uint8_t member = 0, members = 0;
  Bytes body;
  static constexpr auto views = std::tuple(&Extension::body);
  static constexpr bool low_priority = true;
};

// A peer's event checksum, which differs from that of shard 0.
struct PeerEventChecksum {
  Endpoint peer;
  std::uint32_t sum = 0;
  static constexpr bool low_priority = true;
};

// Shard 0 requests the addresses of `members` random starling peers of the receiving shard.
struct TracePeersRequest {
  std::uint32_t trace = 0;
  std::uint8_t members = 0;
};

// One address in response to TracePeersRequest.
struct TracePeer {
  std::uint32_t trace = 0;
  Endpoint at;
  static constexpr bool low_priority = true;
};

using Any = std::variant<Extension, PeerEventChecksum, TracePeersRequest, TracePeer>;
using Codec = ChannelRecords<Channel::event_gossip, Any>;
Codec records_of(const auto& message);

}  // namespace event_gossip_messages

}  // namespace starling
