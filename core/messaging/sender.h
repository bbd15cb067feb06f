// MessageSender executes commands::SendMessage.
//
// The shard that owns the recipient's row looks up its address. It sends a datagram itself, and
// passes a reliable message to shard 0, which handles all streams.
#pragma once

#include "core/api/commands.h"
#include "core/messaging/messages.h"
#include "core/sync/sync.h"

namespace starling {

class MessageSender {
 public:
  MessageSender(ShardState& shard, SyncState& sync) : shard_(shard), sync_(sync) {}

  void send(Instant now, std::uint64_t request_id, const commands::SendMessage& command);
  // Encodes the message and dials its recipient. Shard 0 only.
  void send_reliable(Instant now, const messaging_messages::ReliableMessage& message);

 private:
  std::size_t header_bytes() const;
  void write_body(NameHash to, Bytes payload, Writer& out) const;
  void send_best_effort(Instant now, std::uint64_t request_id, Slot to, Bytes payload);

  ShardState& shard_;
  SyncState& sync_;
};

}  // namespace starling
