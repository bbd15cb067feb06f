// Sends one datagram: a bare message, a message with piggybacked gossip, or a gossip packet.
//
// See protocol/memberlist sections 4.3, 4.6 and 14.1-14.3. A full outbox drops the datagram, as a
// full socket would. Callers that must not lose a datagram check packets_left() first.
#pragma once

#include <variant>

#include "core/state/shard_state.h"
#include "wire/compound.h"
#include "wire/extension.h"

namespace starling {

// Sends `message` without gossip, for example a ping+suspect compound or a direct user message.
void send_datagram(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc);
// Sends `message` without gossip or compression. Digests and bare acks do not
// compress.
void send_uncompressed(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc = false);
struct PeerSend {
  bool narrow = false;  // see Path::is_narrow()
  bool fleet = false;   // use EngineOptions::fleet_label
  bool with_crc = false;
  bool timed = false;  // use the timed envelope, even if `to` is a Serf endpoint
};
// Sends `message` to a starling peer, uncompressed. Uses up to Fragment::count_max fragments, and
// shard.packet_scratch, if it is too large for one datagram.
void send_to_peer(ShardState& shard, const Endpoint& to, Bytes message, PeerSend how = {});
// Returns the envelope policy of messages with the fleet's label.
EnvelopePolicy fleet_policy(const ShardState& shard);
// Sends `message` with as many queued broadcasts as fit, or only a few while the shard is
// overloaded. Used for pings, indirect pings, acks and nacks. `gossip_bytes_max` limits
// amplification in replies to untrusted senders. `starling_peers` is true if the recipient is a
// starling peer.
void send_with_gossip(ShardState& shard, const Endpoint& to, Bytes message,
                      std::size_t gossip_bytes_max = SIZE_MAX, bool starling_peers = false);
// Sends a gossip packet to a member: the messages in `from_another_shard`, then queued broadcasts.
// Returns false if there is nothing to send.
bool send_gossip(ShardState& shard, Slot to, Bytes from_another_shard = {});
// Builds the body of a gossip packet in shard.packet_scratch, for another shard to send.
Bytes gossip_body(ShardState& shard, bool starling_peers);
// Charges gossip that was sent by other means to the gossip budget.
void spend_on_gossip(ShardState& shard, std::uint64_t bytes);
// Returns the bytes available for messages in one datagram, including per-part compound overhead.
std::size_t packet_payload_bytes(const ShardState& shard);

// Encodes `message` and sends it with piggybacked gossip.
template <class Message>
void send_message(ShardState& shard, const Endpoint& to, const Message& message,
                  std::size_t gossip_bytes_max = SIZE_MAX, bool starling_peers = false) {
  std::array<std::byte, 4096> buffer;  // two names of the longest permitted length fit
  Writer out(buffer);
  encode(message, out);
  if (out.ok()) send_with_gossip(shard, to, out.written(), gossip_bytes_max, starling_peers);
}

// Sends a ping without gossip, in the given envelope.
void send_in_envelope(ShardState& shard, const Endpoint& to, const Ping& ping,
                      EnvelopeKind envelope);

// Sends a suspect message to an address that has no row. A running member there refutes it.
// `abilities` are those of its alive message, and select the envelope.
void send_challenge(ShardState& shard, const Endpoint& to, std::uint8_t abilities,
                    std::string_view name, Incarnation incarnation);

// Sends two messages in one datagram. Adds no gossip, which would spend retransmissions on a member
// that may be dead.
template <class First, class Second>
void send_together(ShardState& shard, const Endpoint& to, const First& first, const Second& second,
                   bool with_crc = false) {
  std::array<std::byte, 4096> first_buffer, second_buffer;
  Writer first_out(first_buffer), second_out(second_buffer);
  encode(first, first_out);
  encode(second, second_out);
  CompoundBuilder builder(shard.packet_scratch);
  if (first_out.ok() && second_out.ok() && builder.add(first_out.written()) &&
      builder.add(second_out.written())) {
    send_datagram(shard, to, builder.finish(), with_crc);
  }
}

// Sends a Serf message, which starts with its type byte, directly to a member.
void send_user_message(ShardState& shard, const Endpoint& to, Bytes message);

// Whether a response may be sent without using the tx buffers reserved for timers.
inline bool may_respond(const ShardState& shard) {
  return shard.out.packets_left() > shard.out.packets_reserved();
}

// Packs messages for one peer into as few datagrams as possible. Uses shard.packet_scratch until
// send() is called.
class PacketBatcher {
 public:
  PacketBatcher(ShardState& shard, const Endpoint& to)
      : shard_(shard), to_(to), builder_(shard.packet_scratch) {}

  // Returns false if only the tx buffers reserved for timers remain.
  bool add(Bytes message);
  // Sends the messages that are still buffered.
  void send();

 private:
  ShardState& shard_;
  Endpoint to_;
  CompoundBuilder builder_;
};

// Returns the Source fields for a hosted member's pings: its name and advertised address.
Source own_source(const ShardState& shard, const Hosted& member);

// Encodes an extension message in shard.user_scratch, and passes it to send_to_peer().
void send_extension(ShardState& shard, const Endpoint& to, SyncCookie cookie,
                    const ExtensionBody& body, PeerSend how = {});
// See sync/clock_sync.h.
void request_clocks(ShardState& shard, const Endpoint& peer);

}  // namespace starling
