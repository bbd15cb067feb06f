// Messages between the shards of one node, sent through one byte ring per ordered pair of shards.
//
// A shard treats other shards like peers. It forwards network messages as raw bytes, and the
// member's owner decodes and applies them as if it had received them itself. A full ring drops and
// counts the record, as a socket would, so a shard never blocks on another. Anti-entropy repairs
// dropped network messages. Application commands are small: part of each ring is reserved for them,
// and no command is accepted unless that space is free. A shard that waits for a response resends
// its request (node/shard_requests.h).
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "core/api/counters.h"
#include "core/base/bucket.h"
#include "core/base/hash.h"
#include "core/base/record.h"
#include "core/base/ring.h"
#include "core/base/time.h"
#include "core/node/bucket_map.h"
#include "core/node/hosted.h"
#include "core/swim/known_alives.h"
#include "wire/base/types.h"
#include "wire/sync.h"

namespace starling {

struct LocalStatePart;

// The purpose for which a shard requests a random member.
enum class PeerUse : std::uint8_t { push_pull, event_repair };

// One struct per message type. Types marked `low_priority` may not use the reserved part of the
// ring. These are the forwarded network messages and other types that are similarly frequent.
namespace shard_messages {

// ---- messages from the network ------------------------------------------------------------------

// Messages received in one datagram; see read_batch.
struct MessageBatch {
  Endpoint from;
  Bytes routed_messages;
  static constexpr auto views = std::tuple(&MessageBatch::routed_messages);
  static constexpr bool low_priority = true;
};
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

// ---- sending to members that another shard owns -------------------------------------------------

// A datagram body for a random member of the receiving shard. Consecutive bodies go to different
// members.
struct Gossip {
  bool starling_peers = false;  // true: prefer a starling peer; false: a Serf peer
  Bytes body;
  static constexpr auto views = std::tuple(&Gossip::body);
  static constexpr bool low_priority = true;
};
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
// A Serf message to relay through `members` random members of the receiving shard.
struct ResponseRelays {
  std::uint32_t members = 0;
  Bytes message;
  static constexpr auto views = std::tuple(&ResponseRelays::message);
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

// ---- the failure detector -----------------------------------------------------------------------

// A record that only the detector can read; see core/detector/messages.h.
struct Detector {
  Bytes record;
  static constexpr auto views = std::tuple(&Detector::record);
};
struct DetectorBulk {
  Bytes record;
  static constexpr auto views = std::tuple(&DetectorBulk::record);
  static constexpr bool low_priority = true;
};

// ---- the sender logs ----------------------------------------------------------------------------

// A record that only the sender logs can read; see core/events/messages.h.
struct Logs {
  Bytes record;
  static constexpr auto views = std::tuple(&Logs::record);
  static constexpr bool low_priority = true;
};

// ---- streams, which shard 0 handles -------------------------------------------------------------

// Requests a join with the node at this address, for example to reconnect a failed member.
struct Dial {
  Endpoint at;
};
// Requests the receiving shard's part of the local state; see exchange/local_state_gather.h.
struct LocalStateRequest {
  std::uint64_t request = 0;
};
// The response to LocalStateRequest. The sender leaves `part` unchanged until the next request.
struct LocalState {
  std::uint64_t request = 0;
  const LocalStatePart* part = nullptr;
};

// ---- network coordinates; see node/coordinate_update.h ------------------------------------------

// The round trip time of a probe. `payload` is the ack's payload.
struct Measured {
  Duration round_trip{};
  std::string_view name;
  Bytes payload;
  static constexpr auto views = std::tuple(&Measured::name, &Measured::payload);
  static constexpr bool low_priority = true;
};
// This node's coordinate, encoded as an ack payload.
struct OwnCoordinate {
  Bytes payload;
  static constexpr auto views = std::tuple(&OwnCoordinate::payload);
  static constexpr bool low_priority = true;
};
// Serf has reaped a member, so its cached coordinate can be removed.
struct ForgetCoordinate {
  std::string_view name;
  static constexpr auto views = std::tuple(&ForgetCoordinate::name);
  static constexpr bool low_priority = true;
};

// ---- digest-based anti-entropy; see exchange/digest_shards.h ------------------------------------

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

// ---- commands from the application --------------------------------------------------------------

// An unmodified command record, forwarded to the shard that owns its subject.
struct Command {
  Bytes record;
  static constexpr auto views = std::tuple(&Command::record);
};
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
// Changes the health score of a hosted member whose home is the receiving shard.
struct Health {
  HostedId id{};
  std::int32_t change = 0;
  static constexpr bool low_priority = true;
};
struct StatsRequest {
  std::uint64_t request = 0;
};
struct StatsPart {
  std::uint64_t request = 0;
  Stats stats;
  static constexpr bool low_priority = true;  // requested again if dropped
};
// The complete keyring; see shard/rekey.cc.
struct Keys {
  std::uint64_t request = 0;
  std::uint64_t number = 0;  // keyring version
  Bytes keyring;
  static constexpr auto views = std::tuple(&Keys::keyring);
};
struct KeysApplied {
  std::uint64_t request = 0;
};

using Any = std::variant<MessageBatch, Merged, LeftListed, StatusListed, Gossip, Extension,
                         PeerEventChecksum, TracePeersRequest, TracePeer, Detector, DetectorBulk,
                         Logs, ResponseRelays, PeerRequest, Peer, DigestDiffers, Dial,
                         LocalStateRequest, LocalState, Measured, OwnCoordinate, ForgetCoordinate,
                         SyncPart, SyncUnseen, SyncFailed, SyncBarrier, SyncBarrierAck,
                         CodedSymbolsRequest, Command, Host, Unhosted, LeaveRequest, LeaveBegun,
                         Leaving, Announce, Health, StatsRequest, StatsPart, Keys, KeysApplied>;

}  // namespace shard_messages

using ShardMessage = shard_messages::Any;

// A network message for another shard, with the hash of its subject. The hash lets the receiver
// prefetch the rows of a whole batch before it applies the first message.
struct RoutedMessage {
  NameHash subject{};  // 0 if the message is not about a member
  Bytes message;
  KnownAlives::Sum sum{};  // checksum of an alive message, if already computed
};
// Limit on messages per batch. Each message may require a response from the receiver.
inline constexpr std::size_t batch_messages_max = 32;
// Unpacks a batch in order and returns the number of messages. Their views point into the batch.
std::size_t read_batch(Bytes batch, std::span<RoutedMessage, batch_messages_max> routed_messages);

// One shard's ends of all its rings. Move-only; used only on the shard's thread.
class ShardQueues {
 public:
  // Indexed by shard id. The entries at the shard's own id are unused.
  struct Ends {
    std::vector<RingWriter> to;
    std::vector<RingReader> from;
  };
  ShardQueues() = default;
  explicit ShardQueues(Ends ends) : ends_(std::move(ends)) {}

  // Returns false if the ring is full. The message is then dropped.
  template <class Kind>
  bool send(ShardId to, const Kind& shard_message) {
    constexpr bool low_priority = requires {
      Kind::low_priority;
    };
    if (!has_space(to, ShardMessageRecords::bytes(shard_message), low_priority)) return false;
    if (!ShardMessageRecords::send(ring_to(to), {}, shard_message)) return false;
    record_written(to);
    return true;
  }
  // Sends a MessageBatch of 1 to batch_messages_max messages, each smaller than 64 KiB.
  bool send_batch(ShardId to, const Endpoint& from, std::span<const RoutedMessage> routed_messages);

  // Calls on_shard_message(ShardId from, const ShardMessage&) for at most records_max records per
  // sender. Returns true if more records may remain.
  template <class OnShardMessage>
  bool drain(std::size_t records_max, OnShardMessage&& on_shard_message) {
    bool more = false;
    for (std::size_t i = 0; i < ends_.from.size(); ++i) {
      const std::size_t count = ends_.from[i].drain(records_max, [&](Bytes record) {
        on_shard_message(ShardId{static_cast<std::uint8_t>(i)}, ShardMessageRecords::read(record));
      });
      more |= count == records_max;
    }
    return more;
  }
  // Whether any incoming ring holds a message.
  bool waiting() const {
    for (const RingReader& ring : ends_.from) {
      if (!ring.empty()) return true;
    }
    return false;
  }
  // Whether every outgoing ring has space for the messages that one command can cause.
  bool accepts_commands() const;
  // Whether every outgoing ring has ample free space, so that a stream that feeds the rings may
  // continue.
  bool has_headroom() const;
  // The same, for the ring to one other shard.
  bool has_headroom(ShardId to) const;
  // Returns a bit mask of the shards written to since the last call. They may need a wakeup.
  std::uint32_t take_written() { return std::exchange(written_, 0); }

 private:
  struct NoHeader {};
  using ShardMessageRecords = Records<NoHeader, ShardMessage>;

  RingWriter& ring_to(ShardId shard) { return ends_.to[static_cast<std::size_t>(shard)]; }
  // Whether the ring to shard `to` has space for a record of this size.
  bool has_space(ShardId to, std::size_t bytes, bool low_priority) const;
  void record_written(ShardId to) { written_ |= 1u << static_cast<unsigned>(to); }

  Ends ends_;
  std::uint32_t written_ = 0;
};

// All rings of a node's shards.
std::vector<ShardQueues> make_shard_queues(Arena& arena, std::uint32_t shards,
                                           std::size_t ring_bytes);
std::size_t shard_queues_footprint(std::uint32_t shards, std::size_t ring_bytes);

}  // namespace starling
