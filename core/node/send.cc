#include "core/node/send.h"

#include <algorithm>
#include <utility>

#include "core/node/broadcast.h"
#include "core/node/cookie.h"
#include "core/swim/versions.h"
#include "wire/rumours.h"

namespace starling {

namespace {

constexpr std::size_t piggyback_when_overrun = 200;

std::size_t encryption_overhead(const Node& node, bool only_when_sending) {
  if (!node.cipher.enabled()) return 0;
  if (only_when_sending && !node.policy.verify_outgoing) return 0;
  return node.policy.encryption_version == 0 ? encrypt_overhead_v0_max : encrypt_overhead_v1;
}

// What a datagram may hold besides the compound header, `taken` bytes of it being used already.
std::size_t gossip_budget(const Node& node, std::size_t taken, bool piggyback) {
  const std::size_t overhead = compound_header_bytes + label_overhead(node.policy.label.label) +
                               encryption_overhead(node, piggyback) + taken;
  const std::size_t limit = node.options.swim.udp_buffer_bytes;
  return overhead < limit ? limit - overhead : 0;
}

// The messages of a datagram body, one by one. `kin`: it goes to somebody who understands all.
void add_parts(CompoundBuilder& builder, Bytes body, bool kin) {
  const auto add = [&](Bytes message) {
    if (kin || message.empty() || message.front() != std::byte{rumour_message_type}) {
      builder.add(message);
    }
  };
  if (body.empty()) return;
  if (static_cast<MessageType>(body.front()) != MessageType::compound) return add(body);
  Decoded<CompoundReader> parts = CompoundReader::open(body.subspan(1));
  if (!parts) return;
  for (Bytes part; parts->next(part);) add(part);
}

// Each statement is sent a fixed number of times. Pings of a gateway come in bursts: their acks
// would take all copies to one address, and others would never hear it. But whoever accuses a
// member of ours gets the refutation.
bool gets_news_along(Node& node, const Endpoint& to) {
  constexpr Duration a_burst = std::chrono::milliseconds(5);
  constexpr std::uint32_t times_max = 2;
  Gossiping& gossiping = node.gossiping;
  const Instant now = node.pace.turn;
  auto& served =
      gossiping.served[hash_bytes(to.address.bytes(), to.port) % gossiping.served.size()];
  if (served.at != to || now - served.since >= a_burst) served = {.at = to, .since = now};
  const std::uint64_t before = std::exchange(gossiping.refutations, node.counters.refutations);
  return ++served.times <= times_max || before != node.counters.refutations;
}

// The finished datagram, with the cookies that are for this address.
Bytes finish_for(Node& node, CompoundBuilder& builder, const Endpoint& to, bool kin) {
  const Bytes body = builder.finish();
  if (kin) give_cookies(node, node.packet_scratch.first(body.size()), to.address);
  return body;
}

}  // namespace

Source own_source(const Node& node, const Hosted& member) {
  return {.address = member.advertise.address.bytes(),
          .port = member.advertise.port,
          .node = node.hosted.name(member)};
}

namespace {

void send_wrapped(Node& node, const Endpoint& to, Bytes message, bool with_crc,
                  const EnvelopePolicy& policy) {
  TxPacket* packet = node.out.packet(to);
  if (packet == nullptr) {
    ++node.counters.packets_not_sent;
    return;
  }
  const Nonce nonce = node.next_nonce();
  const std::size_t bytes =
      node.wrapper.datagram(message, with_crc, policy, node.cipher, nonce, packet->room);
  if (bytes == 0) {
    ++node.counters.packets_not_sent;
    return;
  }
  node.out.commit(bytes);
  ++node.counters.packets_out;
  node.counters.bytes_out += bytes;
}

}  // namespace

void send_datagram(Node& node, const Endpoint& to, Bytes message, bool with_crc) {
  send_wrapped(node, to, message, with_crc, node.policy);
}

void send_uncompressed(Node& node, const Endpoint& to, Bytes message) {
  EnvelopePolicy plain = node.policy;
  plain.compress = false;
  send_wrapped(node, to, message, false, plain);
}

void send_with_gossip(Node& node, const Endpoint& to, Bytes message, std::size_t gossip_bytes_max,
                      bool kin) {
  // By itself it is short and says nothing twice: an attempt to compress it costs more than all
  // else that a ping does.
  if (!anything_to_gossip(node) || !gets_news_along(node, to)) {
    return send_uncompressed(node, to, message);
  }
  CompoundBuilder builder(node.packet_scratch);
  if (node.out.packets_left() == 0 || !builder.add(message)) {
    ++node.counters.packets_not_sent;
    return;
  }
  std::size_t room = std::min(gossip_budget(node, message.size(), true), gossip_bytes_max);
  // Where many are overrun, a packet full of news costs its receiver ten times what a ping does. A
  // few statements still go along: the newest first, so that who is accused refutes with the ack.
  if (node.overrun()) room = std::min(room, piggyback_when_overrun);
  fill_broadcasts(node, builder, room, kin);
  send_datagram(node, to, finish_for(node, builder, to, kin), false);
}

void spend_on_gossip(Node& node, std::uint64_t bytes) {
  node.gossiping.allowance.spend(bytes);
}

std::size_t packet_room(const Node& node) {
  return gossip_budget(node, 0, false);
}

Bytes gossip_body(Node& node, bool kin) {
  CompoundBuilder builder(node.packet_scratch);
  fill_broadcasts(node, builder, packet_room(node), kin);
  return builder.finish();
}

bool send_gossip(Node& node, Slot to, Bytes from_another_lane) {
  CompoundBuilder builder(node.packet_scratch);
  const bool kin = speaks_rumours(node.members.versions(to));
  add_parts(builder, from_another_lane, kin);
  fill_broadcasts(node, builder, gossip_budget(node, builder.size(), false), kin);
  if (builder.parts() == 0) return false;
  const bool with_crc = node.members.versions(to).protocol_max >= 5;
  const Endpoint& at = node.members.endpoint(to);
  const Bytes datagram = finish_for(node, builder, at, kin);
  send_datagram(node, at, datagram, with_crc);
  ++node.counters.gossip_packets;
  node.counters.gossip_bytes += datagram.size();
  return true;
}

bool Bundles::add(Bytes message) {
  const std::size_t bytes = builder_.size() + message.size() + 2 * compound_part_overhead_bytes;
  if (bytes > packet_room(node_) || builder_.parts() == compound_parts_max) send();
  return may_answer(node_) && builder_.add(message);
}

void Bundles::send() {
  if (builder_.parts() == 0) return;
  send_datagram(node_, to_, builder_.finish(), false);
  builder_ = CompoundBuilder(node_.packet_scratch);
}

void send_user_message(Node& node, const Endpoint& to, Bytes message) {
  Writer out(node.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  out.put(message);
  if (out.ok()) send_datagram(node, to, out.written(), false);
}

}  // namespace starling
