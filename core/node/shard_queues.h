// Mail: what the shards of one node send each other, through byte rings, one for each ordered pair.
//
// A shard is to its neighbour what a peer is: facts travel as the very bytes that came from the
// network, and the owner of the member decodes and judges them as if they had come to it. A ring
// that is full loses the record, as a socket would, and it is counted: nobody ever waits for
// another shard. What the network says heals through anti-entropy; what the owner of the engine
// asked for is small, a part of each ring is kept free for it, and no command is taken without
// that. A shard that waits for an answer asks again (node/shard_requests.h).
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
#include "core/swim/quorum_rules.h"
#include "wire/base/types.h"
#include "wire/sync.h"

namespace starling {

struct LocalStatePart;

// What a shard wants a random member for.
enum class PeerUse : std::uint8_t { push_pull, event_repair };

// One struct for each thing that a shard says to another. Those that `gives_way` leave a part of
// the ring free for the others: facts from the network, and what comes as often as they do.
namespace shard_messages {

// ---- what the network said ----------------------------------------------------------------------

// Messages that came in one datagram, see read_batch.
struct MessageBatch {
  Endpoint from;
  Bytes routed_messages;
  static constexpr auto views = std::tuple(&MessageBatch::routed_messages);
  static constexpr bool gives_way = true;
};
// An alive, suspect or dead message that a push/pull brought.
struct Merged {
  Bytes message;
  static constexpr auto views = std::tuple(&Merged::message);
  static constexpr bool gives_way = true;
};
// The state that is merge number `merge` lists a member as left.
struct LeftListed {
  std::uint32_t merge = 0;
  std::string_view name;
  static constexpr auto views = std::tuple(&LeftListed::name);
  static constexpr bool gives_way = true;
};
// ... and gives it a status time.
struct StatusListed {
  std::uint32_t merge = 0;
  LamportTime time{};
  std::string_view name;
  static constexpr auto views = std::tuple(&StatusListed::name);
  static constexpr bool gives_way = true;
};

// ---- sending through members that another shard owns
// ---------------------------------------------

// A datagram's body for a random member of the receiver. Those that follow each other go to
// different ones.
struct Gossip {
  bool starling_peers = false;  // for a member of our kind, if there is one; otherwise for another
  Bytes body;
  static constexpr auto views = std::tuple(&Gossip::body);
  static constexpr bool gives_way = true;
};
// A datagram's body for those members of the receiver that follow the node, see rounds/urgent.h.
struct Urgent {
  bool lone = false;  // only for those that gossip would miss among gateways
  Bytes body;
  static constexpr auto views = std::tuple(&Urgent::body);
  static constexpr bool gives_way = true;
};
// A part of a round of events, for one of as many members of our kind as the receiver draws.
struct Extension {
  std::uint64_t round = 0;
  std::uint8_t member = 0, members = 0;
  Bytes body;
  static constexpr auto views = std::tuple(&Extension::body);
  static constexpr bool gives_way = true;
};
// A peer's recent events are not shard 0's.
struct EventsOf {
  Endpoint peer;
  std::uint32_t sum = 0;
  static constexpr bool gives_way = true;
};
// shard 0 wants to know where so many random members of our kind are that the receiver owns.
struct TracePeersWanted {
  std::uint32_t trace = 0;
  std::uint8_t members = 0;
};
// One of them.
struct TracePeer {
  std::uint32_t trace = 0;
  Endpoint at;
  static constexpr bool gives_way = true;
};
// An indirect ping for random members of the receiver to pass on.
struct RelayWanted {
  SequenceNumber probe{};
  std::uint32_t members = 0;
  Bytes ping;
  static constexpr auto views = std::tuple(&RelayWanted::ping);
  static constexpr bool gives_way = true;
};
// One of them was asked.
struct RelaySent {
  SequenceNumber probe{};
  bool nack = false;  // it may say that it got no answer either
};
// Somebody at this address has failed; the receiver looks after its own members there.
struct HostSuspected {
  Endpoint at;
  Instant since{};  // nobody has answered there
  Duration step{};  // of a jury; zero: the machine itself says that nobody listens there any more
};
// A jury needs jurors who are not at the address of the accused.
struct VotersRequest {
  SequenceNumber quorum_probe{};
  std::uint32_t members = 0;
  Endpoint accused;
};
// Of those that were wanted, as many as there are.
struct Voters {
  SequenceNumber quorum_probe{};
  std::uint32_t wanted = 0;
  std::uint32_t found = 0;
  std::array<Endpoint, voters_max> at;
};
// A Serf message for random members of the receiver to pass on.
struct AnswerRelays {
  std::uint32_t members = 0;
  Bytes message;
  static constexpr auto views = std::tuple(&AnswerRelays::message);
  static constexpr bool gives_way = true;
};
// shard 0 asks for a random member.
struct PeerWanted {
  std::uint64_t request = 0;
  PeerUse use{};
};
struct Peer {
  std::uint64_t request = 0;
  PeerUse use{};
  bool found = false;  // otherwise nobody is there
  Endpoint at;
  std::string_view name;
  static constexpr auto views = std::tuple(&Peer::name);
};

// ---- streams, which shard 0 has ----------------------------------------------------------

// It is to join whoever is there: a failed member, perhaps.
struct Dial {
  Endpoint at;
};
// A fallback ping for a probe.
struct StreamPing {
  SequenceNumber probe{};
  Instant until{};
  Endpoint to;
  Bytes ping;
  static constexpr auto views = std::tuple(&StreamPing::ping);
};
struct StreamPingAcked {
  SequenceNumber probe{};
};
// To whom the sender wants to hold tethers, one LivenessTarget after the other: see
// rounds/liveness_dial.h.
struct LivenessRequest {
  Bytes wishes;
  static constexpr auto views = std::tuple(&LivenessRequest::wishes);
};
// One that the receiver wanted has ended.
struct LivenessClosed {
  NameHash member{};
  bool refused = false;  // and nobody listens there any more
};
// Our state for a push/pull is wanted, see exchange/local_state_gather.h.
struct LocalStateRequest {
  std::uint64_t request = 0;
};
// The sender leaves the part as it is until the next request.
struct LocalState {
  std::uint64_t request = 0;
  const LocalStatePart* part = nullptr;
};

// ---- network coordinates, see node/coordinate_update.h
// ------------------------------------------------

// A probe of a member has found out something. `payload`: its ack's.
struct Measured {
  Duration round_trip{};
  std::string_view name;
  Bytes payload;
  static constexpr auto views = std::tuple(&Measured::name, &Measured::payload);
  static constexpr bool gives_way = true;
};
// Our coordinate, as acks carry it.
struct OwnCoordinate {
  Bytes payload;
  static constexpr auto views = std::tuple(&OwnCoordinate::payload);
  static constexpr bool gives_way = true;
};
// Serf has forgotten a member.
struct CoordinateUseless {
  std::string_view name;
  static constexpr auto views = std::tuple(&CoordinateUseless::name);
  static constexpr bool gives_way = true;
};

// ---- comparing tables by digests, see exchange/digest_shards.h
// -------------------------------------

// A message of wire/sync.h: the receiver does what concerns its rows.
struct SyncPart {
  Endpoint from;
  Bytes message;
  static constexpr auto views = std::tuple(&SyncPart::message);
  static constexpr bool gives_way = true;
};
// The receiver sends `to` its rows of these buckets whose names have none of the fingerprints.
struct SyncUnseen {
  SyncHeader exchange;
  Bucket first{};
  std::uint32_t buckets = 0;
  Endpoint to;
  Bytes fingerprints;  // of four bytes each
  static constexpr auto views = std::tuple(&SyncUnseen::fingerprints);
  static constexpr bool gives_way = true;
};
// It asks the peer who of those that it shows as failed has left.
struct SyncFailed {
  SyncHeader question;
  Endpoint peer;
  static constexpr bool gives_way = true;
};
// It says when it is through with what came before.
struct SyncWait {
  std::uint64_t number = 0;
};
struct SyncThrough {
  std::uint64_t number = 0;
};
// An exchange wants to read the cells of the receiver's digest.
struct CellsWanted {
  static constexpr bool gives_way = true;
};

// ---- what the owner of the engine wants ---------------------------------------------------------

// A command for the shard that owns its subject; as it came.
struct Command {
  Bytes record;
  static constexpr auto views = std::tuple(&Command::record);
};
// A member is hosted in place `id`. Its home decides whether it may come, and answers the command.
struct Host {
  HostedId id{};
  std::uint32_t generation = 0;
  bool home = false;             // the receiver is its home
  std::uint64_t request_id = 0;  // of the command, for the home
  Endpoint advertise;
  std::string_view name;
  Bytes meta;
  static constexpr auto views = std::tuple(&Host::name, &Host::meta);
};
struct Unhosted {
  HostedId id{};
  std::uint32_t generation = 0;
};
// Every member whose home is the receiver is to leave.
struct LeaveWanted {
  std::uint64_t request = 0;
};
struct LeaveBegun {
  std::uint64_t request = 0;
};
// How far the leave of a hosted member is.
struct Leaving {
  HostedId id{};
  std::uint32_t generation = 0;
  LeaveStage stage{};
  static constexpr bool gives_way = true;
};
// The join of all members whose home is the receiver is to be announced.
struct Announce {};
// The health score of a member whose home is the receiver changes.
struct Health {
  HostedId id{};
  std::int32_t change = 0;
  static constexpr bool gives_way = true;
};
struct StatsWanted {
  std::uint64_t request = 0;
};
struct StatsPart {
  std::uint64_t request = 0;
  Stats stats;
  static constexpr bool gives_way = true;  // asked for again
};
// All keys, see shard/rekey.cc.
struct Keys {
  std::uint64_t request = 0;
  std::uint64_t number = 0;  // counts keyrings
  Bytes keyring;
  static constexpr auto views = std::tuple(&Keys::keyring);
};
struct KeysTaken {
  std::uint64_t request = 0;
};

using Any =
    std::variant<MessageBatch, Merged, LeftListed, StatusListed, Gossip, Urgent, Extension,
                 EventsOf, TracePeersWanted, TracePeer, RelayWanted, RelaySent, HostSuspected,
                 VotersRequest, Voters, AnswerRelays, PeerWanted, Peer, Dial, StreamPing,
                 StreamPingAcked, LivenessRequest, LivenessClosed, LocalStateRequest, LocalState,
                 Measured, OwnCoordinate, CoordinateUseless, SyncPart, SyncUnseen, SyncFailed,
                 SyncWait, SyncThrough, CellsWanted, Command, Host, Unhosted, LeaveWanted,
                 LeaveBegun, Leaving, Announce, Health, StatsWanted, StatsPart, Keys, KeysTaken>;

}  // namespace shard_messages

using ShardMessage = shard_messages::Any;

// A message for another shard, and the name that it is about: the receiver fetches the rows of many
// from memory before it applies the first.
struct RoutedMessage {
  NameHash subject{};  // 0: about nobody
  Bytes message;
  KnownAlives::Sum sum{};  // of an alive, where somebody has asked for it
};
// Messages in one bundle; the receiver may be asked for as many answers.
inline constexpr std::size_t batch_messages_max = 32;
// The messages of a bundle, in order; how many. Their views point into the bundle.
std::size_t read_batch(Bytes bundle, std::span<RoutedMessage, batch_messages_max> routed_messages);

// One shard's ends of all its rings. Move-only; used by the shard's thread.
class ShardQueues {
 public:
  // `to` and `from` by shard number; the shard's own places hold rings nobody uses.
  struct Ends {
    std::vector<RingWriter> to;
    std::vector<RingReader> from;
  };
  ShardQueues() = default;
  explicit ShardQueues(Ends ends) : ends_(std::move(ends)) {}

  // False: the ring is full and the record lost.
  template <class Kind>
  bool send(ShardId to, const Kind& mail) {
    constexpr bool gives_way = requires {
      Kind::gives_way;
    };
    if (!takes(to, ShardMessageRecords::bytes(mail), gives_way)) return false;
    if (!ShardMessageRecords::send(ring_to(to), {}, mail)) return false;
    note_written(to);
    return true;
  }
  // A mails::Bundle of 1 to batch_messages_max messages below 64 KiB each.
  bool send_batch(ShardId to, const Endpoint& from, std::span<const RoutedMessage> routed_messages);

  // Calls on_shard_message(ShardId from, const Mail&) for at most records_max records of each
  // sender. True when there may be more.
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
  // True when another shard has sent something since the last drain.
  bool waiting() const {
    for (const RingReader& ring : ends_.from) {
      if (!ring.empty()) return true;
    }
    return false;
  }
  // True while every ring has room for what a command makes its shard tell the others.
  bool takes_commands() const;
  // True while every ring has at least half its room: a stream that feeds them may go on.
  bool roomy() const;
  // Shards that were written to since the last call, as a bit mask: they may have to be woken.
  std::uint32_t take_written() { return std::exchange(written_, 0); }

 private:
  struct NoHeader {};
  using ShardMessageRecords = Records<NoHeader, ShardMessage>;

  RingWriter& ring_to(ShardId shard) { return ends_.to[static_cast<std::size_t>(shard)]; }
  // Whether the ring to a shard has room for a record of so many bytes.
  bool takes(ShardId to, std::size_t bytes, bool gives_way) const;
  void note_written(ShardId to) { written_ |= 1u << static_cast<unsigned>(to); }

  Ends ends_;
  std::uint32_t written_ = 0;
};

// All rings of a node's shards.
std::vector<ShardQueues> make_shard_queues(Arena& arena, std::uint32_t shards,
                                           std::size_t ring_bytes);
std::size_t shard_queues_footprint(std::uint32_t shards, std::size_t ring_bytes);

}  // namespace starling
