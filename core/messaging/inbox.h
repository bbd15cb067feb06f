// MessageInbox passes received application messages and push/pull states to the application.
//
// A payload from a stream is assembled in a PayloadPool. A small one is then copied into the event
// ring. A large one stays in the pool until the application has read it (PayloadLoan).
#pragma once

#include "core/messaging/payload_pool.h"
#include "core/state/shard_state.h"

namespace starling {

class MessageInbox {
 public:
  MessageInbox(Arena& arena, ShardState& shard);
  static std::size_t footprint(const EngineOptions& options);

  // See apply_application_message().
  bool on_datagram(Instant now, Bytes message, const Endpoint& from);

  // See PayloadListener.
  bool accepts_size(const PayloadStream& stream) const { return check_size(stream).empty(); }
  void append(const PayloadStream& stream, Bytes part);
  PayloadReceipt finish(Instant now, const PayloadStream& stream);
  void discard(std::uint32_t session);

 private:
  struct Arrival {
    PayloadBlock block;  // no block if the payload is being discarded
    std::size_t received = 0;
    bool typed = false;  // starts with application_message_type
  };

  // These functions return the reason for a drop, or an empty view. `block` holds the payload, if
  // it came from a stream.
  std::string_view deliver_message(Instant now, events::Message message, PayloadBlock& block);
  template <class Kind>
  std::string_view deliver(Instant now, Kind event, PayloadBlock& block);
  std::string_view check_size(const PayloadStream& stream) const;

  void count(Instant now, const Endpoint& from, std::size_t bytes, std::string_view error);

  ShardState& shard_;
  PayloadPool pool_;
  std::span<Arrival> arrivals_;  // by session
};

}  // namespace starling
