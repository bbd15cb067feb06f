// A shard's fixed pool of TCP stream sessions, and the buffers that they share.
//
// See protocol/memberlist section 5. A session is one connection with one request and at most one
// response. The logic is in sync/stream_sessions.cc. Sessions are large and few are active at
// once, so each is constructed on first use in memory reserved at startup. Its buffer pages stay
// untouched until a peer sends enough data to fill them.
#pragma once

#include <vector>

#include "core/api/options.h"
#include "core/api/streams.h"
#include "core/base/arena.h"
#include "core/state/listener.h"
#include "core/stream/inbound.h"
#include "core/stream/outbound.h"
#include "core/swim/slot.h"
#include "core/swim/versions.h"
#include "core/sync/local_state.h"
#include "wire/serf_state.h"

namespace starling {

// Options of an outbound push/pull. The defaults describe a periodic one.
struct DialOptions {
  bool join = false;
  bool announce = false;         // broadcast a join intent on success
  bool partial = false;          // send only part of a large table; the peer continues with digests
  bool without_digests = false;  // request the whole table, because datagrams do not arrive
  bool events_only = false;      // send only recent events and clocks, no members
  bool survey = false;           // see event_survey.h
  bool ignore_old = false;       // raise the minimum user event time to the peer's clock
  bool enter_time = false;       // adopt the peer's clocks, because the application chose this peer
  bool first_join = false;       // this node had no peers, so earlier queries were not meant for it
  std::uint64_t request_id = 0;  // the command to respond to
  std::uint8_t repeats = 0;      // earlier attempts that have failed because the times differ
};

// What the rows of one push/pull state show; see join_evidence.h.
struct StateEvidence {
  std::uint32_t rows_before = 0;    // in the local table
  bool has_peer = false;            // a member that is not hosted here
  bool has_responder = false;       // such a member at the address that this node dialed
  bool starling_responder = false;  // the row with that address has abilities
  bool has_self = false;            // a hosted member, live and at its own address
  Slot first = no_slot;    // the first row, which is the sender if it is new or sends a sample
  Endpoint first_at = {};  // the gossip address of that row, whichever shard owns it
};

struct Session {
  enum class Kind : std::uint8_t { unused, inbound, push_pull, ping, message };
  // The type of the peer's request or response.
  enum class Message : std::uint8_t { none, push_pull, user, ping, ack, error, liveness };

  // The progress of the local state or the user message that this node sends.
  enum class Output : std::uint8_t {
    none,
    queued,     // waits for the encoder and for buffers
    gathering,  // waits for the parts of the other shards
    gathered,   // like `queued`, but has those parts
    composing,  // this stage and the next hold the encoder
    sealing,
    writing,
  };

  Session(const InboundLimits& limits, const EnvelopePolicy& policy, Cipher& cipher,
          const InboundMemory& memory, MutableBytes state_carry, MutableBytes small_buffer)
      : outgoing(memory.input),
        inbound(limits, policy, cipher, memory),
        payload(memory.input),
        state(state_carry),
        state_carry_buffer(state_carry),
        small(small_buffer) {}

  Kind kind = Kind::unused;
  StreamId id{};
  Endpoint peer;
  Instant started{};
  Instant due{};
  // For an inbound session whose request is incomplete:
  std::uint32_t source = 0;  // 1 + index into Sessions::sources_; 0 if not waiting
  Instant last_progress{};   // time of the accept, or of the last sufficient progress
  std::size_t bytes_since_progress = 0;

  DialOptions dial;                // push_pull; a message uses only its request_id
  Bytes borrowed;                  // message only: the bytes that have yet to join `outgoing`
  SequenceNumber ping_sequence{};  // ping only
  std::array<std::byte, 2048> ping_text;  // ping only: the message to send once connected
  std::size_t ping_bytes = 0;

  Message message = Message::none;
  Output output = Output::none;
  BlockQueue outgoing;
  std::size_t output_bytes = 0;  // the size of `outgoing` when the write began
  bool received = false;         // the peer's message is complete or invalid
  // Set once the stream is gone: an errno value, or 0 if the peer has closed it. The session may
  // still have input to decode, and its id may belong to another stream.
  std::optional<int> ended;

  bool awaits_time = false;  // push_pull: the stream is closed, and is dialed again when due
  InboundStream inbound;
  bool is_stale() const { return inbound.filter().is_stale(inbound.envelope()); }
  std::size_t payload_bytes = 0;  // declared size of a user message or of an application's state
  // That payload until it is complete, so that a declared size reserves nothing in the inbox.
  BlockQueue payload;
  bool has_input() const { return received ? !payload.empty() : inbound.has_work(); }
  bool holds_encoder() const { return output == Output::composing || output == Output::sealing; }
  std::size_t input_bytes() const { return inbound.buffered_bytes() + payload.size(); }

  // While a push/pull is being merged.
  PushPullHeader header;
  VersionCheck versions;
  bool merge_refused = false;  // incompatible versions: keep reading but merge nothing
  bool any_admitted = false, any_rejected = false;  // results of MemberlistOptions::admit
  bool all_rejected() const { return any_rejected && !any_admitted; }
  std::uint32_t epoch = 0;  // identifies the merge; 0 if nothing is merged yet
  std::uint64_t nodes_merged = 0;
  StateEvidence evidence;
  SerfStateReader state;
  MutableBytes state_carry_buffer;
  bool state_started = false;  // the type byte of Serf's state was read
  bool state_broken = false;   // the rest of the state is ignored

  LivenessHello liveness;            // the hello received from an observer
  MutableBytes small;                // buffer for an outgoing ping, ack or error
  std::array<char, 256> error_text;  // the peer's error
  std::size_t error_bytes = 0;
};

class Sessions {
 public:
  // Encodes the message of one session at a time.
  struct Encoder {
    Encoder(ShardState& shard, BlockPool& pool)
        : envelope(shard.policy, shard.cipher, pool), state(shard, pool) {}
    OutboundStream envelope;
    LocalStateWriter state;
  };

  // `shard` must outlive the sessions.
  Sessions(Arena& arena, ShardState& shard);
  static std::size_t footprint(const EngineOptions& options);

  // Returns a free session in its initial state, or nullptr if all are in use.
  Session* acquire(Session::Kind kind);
  void release(Session& session);
  // Abandons the message that the session is encoding or writing, if any.
  void discard_output(Session& session);
  // Frees the buffers of abandoned writes. The transport may read them until it has taken the
  // `close` operations, and must not find another stream's plaintext there. Call last in a poll.
  void free_abandoned_writes() { abandoned_.clear(); }
  // Returns the session of a stream, or nullptr if the stream has ended.
  Session* find(StreamId id);
  // `index` must refer to a session that has been constructed.
  Session& at(std::uint32_t index) {
    CHECK(index < sessions_.size());
    return sessions_[index];
  }
  // Returns all sessions constructed so far, including unused ones.
  std::span<Session> constructed() { return sessions_; }
  std::uint32_t index_of(const Session& session) const {
    return static_cast<std::uint32_t>(&session - sessions_.data());
  }
  PayloadStream payload_of(const Session& session) const {
    return {
        .session = index_of(session),
        .peer = session.peer,
        .bytes = session.payload_bytes,
        .is_state = session.message == Session::Message::push_pull,
        .join = session.kind == Session::Kind::inbound ? session.header.join : session.dial.join};
  }
  StreamId next_dial_id();
  std::uint32_t used() const { return used_; }

  // Counts, per source address, the streams whose request is incomplete.
  struct Source {
    IpAddress address;
    std::uint32_t waiting = 0;
  };
  void begin_waiting(Session& session, const IpAddress& source);
  void end_waiting(Session& session);  // no-op if the session is not waiting
  std::uint32_t waiting(const IpAddress& source) const;
  const Source& source_of(const Session& waiting) const { return sources_[waiting.source - 1]; }
  // Returns the number of sources with waiting streams.
  std::uint32_t sources() const;
  // Returns the source with the most waiting streams, or nullptr if no stream is waiting.
  const Source* largest_source() const;

  const BlockPool& buffers() const { return buffers_; }
  Encoder& encoder();
  // Returns the buffers if a large message has used them and all are free, and otherwise an empty
  // span; see Shard::take_idle_memory.
  MutableBytes take_idle_memory();
  // If sessions were constructed and none is in use, discards them and returns their memory and all
  // buffers, which the caller may zero. Otherwise returns an empty span.
  MutableBytes take_idle_pool();

 private:
  Sessions(ShardState& shard, Arena&& arena);
  static std::size_t memory_bytes(const EngineOptions& options);
  // Constructs a new session. Returns nullptr if the pool is exhausted.
  Session* make();

  ShardState& shard_;
  MutableBytes memory_;          // holds everything below
  MutableBytes session_memory_;  // the private buffers of all sessions
  MutableBytes encoder_memory_;
  BlockPool buffers_;
  BlockQueue abandoned_{buffers_};
  Encoder* encoder_ = nullptr;   // constructed on first use
  std::span<Session> sessions_;  // constructed so far; space for all is reserved
  std::vector<Source> sources_;  // one entry per session; an entry with waiting == 0 is free
  std::uint32_t dials_ = 0;
  std::uint32_t used_ = 0;
};

}  // namespace starling
