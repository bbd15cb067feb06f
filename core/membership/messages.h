// The messages of core/membership between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace membership_messages {

// Adds a hosted member at index `id`. The member's home shard accepts or rejects the member and
// responds to the command.
struct Host {
  HostedId id{};
  std::uint32_t generation = 0;
  bool home = false;             // the receiver is the member's home shard
  std::uint64_t request_id = 0;  // of the command; used by the home shard
  Endpoint advertise;
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&Host::name, &Host::meta);
};

struct Unhosted {
  HostedId id{};
  std::uint32_t generation = 0;
};

// Starts the leave of all hosted members whose home is the receiving shard.
struct LeaveRequest {
  std::uint64_t request = 0;
};

struct LeaveBegun {
  std::uint64_t request = 0;
};

// Reports the leave stage of a hosted member.
struct Leaving {
  HostedId id{};
  std::uint32_t generation = 0;
  LeaveStage stage{};
  static constexpr bool low_priority = true;
};

// Broadcasts join intents for the hosted members whose home is the receiving shard.
struct Announce {};

using Any = std::variant<Host, Unhosted, LeaveRequest, LeaveBegun, Leaving, Announce>;
using Codec = ChannelRecords<Channel::membership, Any>;
Codec records_of(const auto& message);

}  // namespace membership_messages

}  // namespace starling
