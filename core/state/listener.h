// ShardListener receives the changes that a protocol component in a higher layer must react to.
//
// The member table and the stream sessions are below the failure detector, so they cannot call it.
// They call this interface instead. Every function runs on the shard's thread, during a poll or a
// stream event; tx buffers may not be available.
#pragma once

#include "core/api/streams.h"
#include "core/base/time.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"
#include "wire/liveness.h"

namespace starling {

struct Hosted;

// An accepted stream whose first message is a LivenessHello.
struct LivenessStream {
  StreamId id{};
  Endpoint peer;
  LivenessHello hello;
};

// What an accepted alive message changed, besides possibly the member's tags.
struct AliveChange {
  bool joined = false;    // the member is new, or had failed or left
  bool returned = false;  // the member had failed
};

class ShardListener {
 public:
  // The member in `slot` has joined or changed its tags.
  virtual void on_member_alive(Instant now, Slot slot, const AliveChange& change) = 0;
  // The member's protocol versions or abilities have changed.
  virtual void on_versions_changed(Slot slot) = 0;
  // The member has failed or left. `confirmed` is false if only this node marked it failed.
  virtual void on_member_gone(Instant now, Slot slot, bool confirmed) = 0;
  // A suspicion has started or was confirmed, and now expires at `ends`.
  virtual void on_suspicion_deadline(Instant now, Slot slot, Instant ends) = 0;
  // A suspicion is about to be forgotten.
  virtual void on_suspicion_end(Instant now, Slot slot) = 0;
  // A hosted member is about to be removed.
  virtual void on_unhost(Hosted& member) = 0;
  // A TCP ping from dial_ping() was acked.
  virtual void on_stream_ping_acked(Instant now, SequenceNumber sequence) = 0;
  // A session has received a LivenessHello. Returns true if the listener takes over the stream.
  virtual bool on_liveness_hello(const LivenessStream& stream) = 0;
  // Shard 0: a key is being removed, so connections that it authenticated must end.
  virtual void on_key_removed() {}

 protected:
  ~ShardListener() = default;
};

// A stream on which a user message or an application's push/pull state is arriving.
struct PayloadStream {
  std::uint32_t session = 0;  // below CapacityOptions::streams_max
  Endpoint peer;
  std::size_t bytes = 0;  // the declared size; the parts never exceed it
  bool is_state = false, join = false;
};

// The response to a user message on a stream. By default, the stream ends without one.
struct PayloadReceipt {
  bool ack = false;
  std::string_view error = {};  // static text
};

// Connects the stream sessions to the application's messages and push/pull state.
class PayloadListener {
 public:
  // Returns false if on_payload_part() will discard the payload.
  virtual bool accepts_size(const PayloadStream& stream) const = 0;
  // The next part of the payload has arrived.
  virtual void on_payload_part(const PayloadStream& stream, Bytes part) = 0;
  // The session has received a whole user message or push/pull.
  virtual PayloadReceipt on_payload_end(Instant now, const PayloadStream& stream) = 0;
  // A session that received a payload is about to be released.
  virtual void on_session_end(std::uint32_t session) = 0;
  // Returns the state from commands::SetLocalState.
  virtual Bytes application_state() const = 0;

 protected:
  ~PayloadListener() = default;
};

// Receives the changes that the sender logs depend on.
class LogListener {
 public:
  // The state, address, metadata or abilities of the member in `slot` may have changed.
  virtual void on_row_changed(Slot slot) = 0;
  // A Serf copy has arrived before its event's packet. `position` is its EventPart::log.
  virtual void on_serf_copy(Instant now, Bytes position) = 0;
  // The event clock has witnessed that of a peer.
  virtual void on_peer_event_clock() = 0;
  // The shard has applied commands::SetLabel.
  virtual void on_cell_changed(Instant now) = 0;
  // Returns the tree's candidate that follows `cursor`, and advances it. Start with 0. The order
  // differs by node, and does not change when members come and go.
  virtual std::optional<Endpoint> peer_after(std::uint32_t& cursor) const = 0;

 protected:
  ~LogListener() = default;
};

}  // namespace starling
