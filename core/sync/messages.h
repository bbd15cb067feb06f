// The messages of core/sync between the shards of a node.
#pragma once

#include "core/base/bucket.h"
#include "core/state/shard_queues.h"
#include "wire/sync.h"

namespace starling {

struct LocalStatePart;

// The purpose for which a shard requests a random member.
enum class PeerUse : std::uint8_t { push_pull, event_repair };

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

// A message from wire/sync.h. The receiving shard handles the part that concerns its rows.
struct SyncPart {
  Endpoint from;
  Bytes message;
  static constexpr auto views = std::tuple(&SyncPart::message);
  static constexpr bool low_priority = true;
};

// Asks the receiving shard to send the peer at `to` the rows that the peer lacks: those in the
// given buckets whose names match none of the fingerprints.
struct SyncUnseen {
  SyncHeader exchange;
  Bucket first{};
  std::uint32_t buckets = 0;
  Endpoint to;
  Bytes fingerprints;  // four bytes each
  static constexpr auto views = std::tuple(&SyncUnseen::fingerprints);
  static constexpr bool low_priority = true;
};

// Makes the receiving shard ask `peer` whether the shard's failed members have in fact left.
struct SyncFailed {
  SyncHeader request;
  Endpoint peer;
  static constexpr bool low_priority = true;
};

// A barrier. The receiving shard responds with SyncBarrierAck once it has processed all earlier
// messages.
struct SyncBarrier {
  std::uint64_t number = 0;
};

struct SyncBarrierAck {
  std::uint64_t number = 0;
};

// An exchange needs the coded symbols of the receiving shard's digest.
struct CodedSymbolsRequest {
  static constexpr bool low_priority = true;
};

using Any = std::variant<Merged, LeftListed, StatusListed, PeerRequest, Peer, DigestDiffers, Dial,
                         LocalStateRequest, LocalState, SyncPart, SyncUnseen, SyncFailed,
                         SyncBarrier, SyncBarrierAck, CodedSymbolsRequest>;
using Codec = ChannelRecords<Channel::sync, Any>;
Codec records_of(const auto& message);

}  // namespace sync_messages

}  // namespace starling
