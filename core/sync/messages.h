// The messages of core/sync between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"
#include "wire/sync.h"

namespace starling {

struct LocalStatePart;

// The purpose for which a shard requests a random member.
enum class PeerUse : std::uint8_t { push_pull, event_repair };

// The peer of a pull, as its ack has shown it.
struct PullSource {
  Endpoint peer;
  DigestSummary summary;
  Duration round_trip{};
  bool invited = false;  // the peer has already pulled from this node
};

namespace sync_messages {

// An alive, suspect or dead message from a push/pull.
struct Merged {
  Bytes message;
  static constexpr auto views = std::tuple(&Merged::message);
  static constexpr bool low_priority = true;
};

// The push/pull state of merge number `merge` lists a member as left.
struct LeftListed {
  std::uint32_t merge = 0;
  std::string_view name;
  static constexpr auto views = std::tuple(&LeftListed::name);
  static constexpr bool low_priority = true;
};

// The push/pull state of merge number `merge` gives a member's status time.
struct StatusListed {
  std::uint32_t merge = 0;
  LamportTime time{};
  std::string_view name;
  static constexpr auto views = std::tuple(&StatusListed::name);
  static constexpr bool low_priority = true;
};

// Shard 0 requests a random member.
struct PeerRequest {
  std::uint64_t request = 0;
  PeerUse use{};
};

struct Peer {
  std::uint64_t request = 0;
  PeerUse use{};
  bool found = false;  // false if the shard has no suitable member
  Endpoint at;
  std::string_view name;
  static constexpr auto views = std::tuple(&Peer::name);
};

// Asks shard 0 to compare tables with a member whose ack had a different digest.
struct DigestDiffers {
  Endpoint at;
  std::string_view name;
  static constexpr auto views = std::tuple(&DigestDiffers::name);
  static constexpr bool low_priority = true;
};

// Requests a join with the node at this address, for example to reconnect a failed member.
struct Dial {
  Endpoint at;
};

// Requests the receiving shard's part of the local state; see sync/local_state_gather.h.
struct LocalStateRequest {
  std::uint64_t request = 0;
};

// The response to LocalStateRequest. The sender leaves `part` unchanged until the next request.
struct LocalState {
  std::uint64_t request = 0;
  const LocalStatePart* part = nullptr;
};

// Shard 0 repeats this request until the receiving shard has pulled its rows; see member_pull.h.
struct PullStart {
  std::uint64_t request = 0;
  PullSource source;
};

struct PullEnd {
  std::uint64_t request = 0;
  bool completed = false;
};

// Makes the receiving shard send a LeftRequest to `peer`, which has issued `cookie`.
struct AskLeft {
  Endpoint peer;
  SyncCookie cookie{};
  static constexpr bool low_priority = true;
};

// A LeftRequest from `peer`.
struct ServeLeft {
  Endpoint peer;
  SyncCookie cookie{};
  std::uint32_t id = 0;
  Bytes keys;
  static constexpr auto views = std::tuple(&ServeLeft::keys);
  static constexpr bool low_priority = true;
};

// Makes a shard poll. If the queue drops it, the shard has other messages to read.
struct Wake {};

using Any =
    std::variant<Merged, LeftListed, StatusListed, PeerRequest, Peer, DigestDiffers, Dial,
                 LocalStateRequest, LocalState, PullStart, PullEnd, AskLeft, ServeLeft, Wake>;
using Codec = ChannelRecords<Channel::sync, Any>;
Codec records_of(const auto& message);

}  // namespace sync_messages

}  // namespace starling
