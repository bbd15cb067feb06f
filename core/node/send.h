// Sending one datagram: bare, with gossip piggybacked, or as a gossip packet.
//
// protocol/memberlist sections 4.3, 4.6, 14.1-14.3. A full outbox drops the datagram, as a full
// socket would; the callers that may not lose theirs look at packets_left() first.
#pragma once

#include "core/node/shard_state.h"
#include "wire/compound.h"

namespace starling {

// `message` as it is, e.g. ping+suspect or a direct user message.
void send_datagram(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc);
// The same without trying to compress it: digests, cells and lone acks do not get smaller.
void send_uncompressed(ShardState& shard, const Endpoint& to, Bytes message);
// `message` and as many queued broadcasts as fit, or only a few while the shard is overrun. For
// pings, indirect pings, acks and nacks. `gossip_bytes_max`: for those that anybody may ask for.
// `kin`: it goes to a member of our kind.
void send_with_gossip(ShardState& shard, const Endpoint& to, Bytes message,
                      std::size_t gossip_bytes_max = SIZE_MAX, bool starling_peers = false);
// A packet of queued broadcasts for a member, behind what another shard has put together. False
// when there is nothing left to say.
bool send_gossip(ShardState& shard, Slot to, Bytes from_another_shard = {});
// The body of such a packet, for another shard to send; in node.packet_scratch.
Bytes gossip_body(ShardState& shard, bool starling_peers);
// Gossip that went out by other ways counts, too.
void spend_on_gossip(ShardState& shard, std::uint64_t bytes);
// What one datagram holds of messages, with what a compound one takes for each.
std::size_t tx_buffer_size(const ShardState& shard);

// Encodes `message` and sends it with piggybacked gossip.
template <class Message>
void send_message(ShardState& shard, const Endpoint& to, const Message& message,
                  std::size_t gossip_bytes_max = SIZE_MAX, bool starling_peers = false) {
  std::array<std::byte, 4096> buffer;  // two names of the longest permitted length fit
  Writer out(buffer);
  encode(message, out);
  if (out.ok()) send_with_gossip(shard, to, out.written(), gossip_bytes_max, starling_peers);
}

// A Serf message, its type byte first, straight to a member, outside gossip.
void send_user_message(ShardState& shard, const Endpoint& to, Bytes message);

// Answers leave some packets to the timers.
inline bool may_answer(const ShardState& shard) {
  return shard.out.packets_left() > shard.out.packets_reserved();
}

// Messages for one peer in as few datagrams as hold them. Has node.packet_scratch until send().
class PacketBatcher {
 public:
  PacketBatcher(ShardState& shard, const Endpoint& to)
      : shard_(shard), to_(to), builder_(shard.packet_scratch) {}

  // False: no packet is left for it but those that timers need.
  bool add(Bytes message);
  // What has not left yet.
  void send();

 private:
  ShardState& shard_;
  Endpoint to_;
  CompoundBuilder builder_;
};

// Where a hosted member says it can be reached: the Source fields of pings.
Source own_source(const ShardState& shard, const Hosted& member);

}  // namespace starling
