#include "core/state/send.h"

#include <algorithm>
#include <utility>

#include "core/state/broadcast.h"
#include "core/state/cookie.h"
#include "core/state/freshness.h"
#include "core/swim/versions.h"
#include "core/transport/reassembly.h"
#include "wire/extension.h"

namespace starling {

namespace {

constexpr std::size_t piggyback_when_overloaded = 200;

std::size_t encryption_overhead(const ShardState& shard, bool only_when_sending) {
  if (!shard.cipher.enabled()) return 0;
  if (only_when_sending && !shard.policy.verify_outgoing) return 0;
  return shard.policy.encryption_version == 0 ? encrypt_overhead_v0_max : encrypt_overhead_v1;
}

// Returns the bytes left for messages in a datagram, after headers and the `taken` bytes in use.
std::size_t gossip_budget(const ShardState& shard, std::size_t taken, bool piggyback) {
  const std::size_t overhead = compound_header_bytes + label_overhead(shard.policy.label.label) +
                               encryption_overhead(shard, piggyback) + taken;
  const std::size_t limit = shard.options.swim.udp_buffer_bytes;
  return overhead < limit ? limit - overhead : 0;
}

// Returns the budget of a gossip packet. It includes the excess only while a queued message would
// otherwise never be sent.
std::size_t gossip_packet_budget(const ShardState& shard, std::size_t taken) {
  const std::size_t excess = shard.options.swim.udp_excess_bytes;
  std::size_t budget = packet_payload_bytes(shard);
  for (const Dissemination* queue :
       {&shard.broadcasts, &shard.intent_queue, &shard.query_queue, &shard.event_queue}) {
    if (!queue->has_longer_than(queue->message_bytes_max() - excess)) continue;
    budget += excess;
    break;
  }
  return budget - std::min(budget, taken);
}

// Adds each message of a datagram body. Drops extension messages unless `starling_peers` is true.
void add_parts(CompoundBuilder& builder, Bytes body, bool starling_peers) {
  const auto add = [&](Bytes message) {
    if (starling_peers || message.empty() || message.front() != std::byte{extension_message_type}) {
      builder.add(message);
    }
  };
  if (body.empty()) return;
  if (static_cast<MessageType>(body.front()) != MessageType::compound) return add(body);
  Decoded<CompoundReader> parts = CompoundReader::open(body.subspan(1));
  if (!parts) return;
  for (Bytes part; parts->next(part);) add(part);
}

// Whether a packet to `to` may carry gossip: at most two packets per address do so within 5 ms.
// Each update is sent a fixed number of times, and a gateway's pings arrive in bursts, so the acks
// could use up all transmits on one address. A new refutation is exempt, so that it reaches the
// peer that sent the suspicion.
bool should_piggyback(ShardState& shard, const Endpoint& to) {
  // A large gateway pings continuously.
  const Duration burst_window =
      shard.is_mostly_hosted() ? shard.options.swim.gossip_interval : std::chrono::milliseconds(5);
  constexpr std::uint32_t times_max = 2;
  GossipLimits& gossip_limits = shard.gossip_limits;
  const Instant now = shard.overload.poll_start;
  auto& piggybacked =
      gossip_limits
          .piggybacked[hash_bytes(to.address.bytes(), to.port) % gossip_limits.piggybacked.size()];
  if (piggybacked.at != to || now - piggybacked.since >= burst_window)
    piggybacked = {.at = to, .since = now};
  const std::uint64_t before = std::exchange(gossip_limits.refutations, shard.counters.refutations);
  return ++piggybacked.times <= times_max || before != shard.counters.refutations;
}

// Finishes the datagram and fills in the cookies for its destination.
Bytes finish_for(ShardState& shard, CompoundBuilder& builder, const Endpoint& to,
                 bool starling_peers) {
  const Bytes body = builder.finish();
  if (starling_peers) write_cookies(shard, shard.packet_scratch.first(body.size()), to.address);
  return body;
}

}  // namespace

Source own_source(const ShardState& shard, const Hosted& member) {
  return {.address = member.advertise.address.bytes(),
          .port = member.advertise.port,
          .node = shard.hosted.name(member)};
}

namespace {

void send_encoded(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc,
                  const EnvelopePolicy& policy, EnvelopeKind envelope) {
  TxPacket* packet = shard.out.packet(to);
  if (packet == nullptr) {
    ++shard.counters.packets_not_sent;
    return;
  }
  const Sealing sealing = next_sealing(shard, envelope);
  const std::size_t bytes = shard.envelope_encoder.datagram(message, with_crc, policy, shard.cipher,
                                                            sealing, packet->buffer);
  if (bytes == 0) {
    ++shard.counters.packets_not_sent;
    return;
  }
  packet->ungrouped = shard.view->ungrouped.contains(to);
  shard.out.commit(bytes);
  ++shard.counters.packets_out;
  shard.counters.bytes_out += bytes;
}

}  // namespace

void send_datagram(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc) {
  send_encoded(shard, to, message, with_crc, shard.policy, datagram_envelope(shard, to));
}

void send_uncompressed(ShardState& shard, const Endpoint& to, Bytes message, bool with_crc) {
  EnvelopePolicy plain = shard.policy;
  plain.compress = false;
  // A ping's contact trailer corrects two starling peers that take each other for Serf peers.
  const bool ping = static_cast<MessageType>(message.front()) == MessageType::ping &&
                    message.size() + sizeof(ContactTrailer) <= packet_payload_bytes(shard);
  send_encoded(shard, to, message, with_crc, plain,
               ping ? stream_envelope(shard, to) : datagram_envelope(shard, to));
}

EnvelopePolicy fleet_policy(const ShardState& shard) {
  EnvelopePolicy policy = shard.policy;
  policy.label.label = shard.options.fleet_label;
  policy.compress = false;
  return policy;
}

void send_to_peer(ShardState& shard, const Endpoint& to, Bytes message, PeerSend how) {
  EnvelopePolicy policy = how.fleet ? fleet_policy(shard) : shard.policy;
  policy.compress = false;
  const EnvelopeKind envelope = how.timed ? EnvelopeKind::timed : datagram_envelope(shard, to);
  const std::size_t bytes_max =
      how.narrow
          ? Fragment::narrow_bytes
          : packet_payload_bytes(shard) - (how.fleet ? label_overhead(policy.label.label) : 0);
  if (message.size() <= bytes_max)
    return send_encoded(shard, to, message, how.with_crc, policy, envelope);
  ++shard.counters.messages_fragmented;
  const auto count = static_cast<std::uint8_t>(
      std::min<std::size_t>((message.size() + bytes_max - 1) / bytes_max, Fragment::count_max));
  for (std::uint8_t index = 0; index < count; ++index) {
    Fragment fragment = fragment_of(message, index, count);
    fragment.fleet = how.fleet;
    Writer out(shard.packet_scratch);
    encode({}, fragment, out);
    send_encoded(shard, to, out.written(), false, policy, envelope);
  }
}

void send_in_envelope(ShardState& shard, const Endpoint& to, const Ping& ping,
                      EnvelopeKind envelope) {
  Writer out(shard.packet_scratch);
  encode(ping, out);
  send_encoded(shard, to, out.written(), false, shard.policy, envelope);
}

void send_challenge(ShardState& shard, const Endpoint& to, std::uint8_t abilities,
                    std::string_view name, Incarnation incarnation) {
  Writer out(shard.packet_scratch);
  encode(Suspect{.incarnation = incarnation, .node = name, .from = shard.representative_name()},
         out);
  if (!out.ok() || !may_respond(shard)) return;
  const bool is_serf = shard.options.serf_envelope && (abilities & ability_timed_envelope) == 0;
  send_encoded(shard, to, out.written(), false, shard.policy,
               is_serf ? EnvelopeKind::serf : datagram_envelope(shard, to));
}

void send_with_gossip(ShardState& shard, const Endpoint& to, Bytes message,
                      std::size_t gossip_bytes_max, bool starling_peers) {
  // A bare message is short and has no redundancy. Trying to compress it would cost more than all
  // other work for a ping.
  if (!has_queued_gossip(shard) || !should_piggyback(shard, to)) {
    return send_uncompressed(shard, to, message);
  }
  CompoundBuilder builder(shard.packet_scratch);
  if (shard.out.packets_left() == 0 || !builder.add(message)) {
    ++shard.counters.packets_not_sent;
    return;
  }
  std::size_t space = std::min(gossip_budget(shard, message.size(), true), gossip_bytes_max);
  // Under overload, a packet full of updates costs its receiver ten times as much as a bare ping. A
  // few updates are still included, newest first, so that a refutation travels with the ack.
  if (shard.is_overloaded()) space = std::min(space, piggyback_when_overloaded);
  fill_broadcasts(shard, builder, space, starling_peers);
  send_datagram(shard, to, finish_for(shard, builder, to, starling_peers), false);
}

void spend_on_gossip(ShardState& shard, std::uint64_t bytes) {
  shard.gossip_limits.allowance.spend(bytes);
}

std::size_t packet_payload_bytes(const ShardState& shard) {
  return gossip_budget(shard, 0, false);
}

Bytes gossip_body(ShardState& shard, bool starling_peers) {
  CompoundBuilder builder(shard.packet_scratch);
  fill_broadcasts(shard, builder, gossip_packet_budget(shard, 0), starling_peers);
  return builder.finish();
}

bool send_gossip(ShardState& shard, Slot to, Bytes from_another_shard) {
  CompoundBuilder builder(shard.packet_scratch);
  const bool starling_peers = speaks_extensions(shard.members.versions(to));
  add_parts(builder, from_another_shard, starling_peers);
  fill_broadcasts(shard, builder, gossip_packet_budget(shard, builder.size()), starling_peers);
  if (builder.parts() == 0) return false;
  const bool with_crc = shard.members.versions(to).protocol_max >= 5;
  const Endpoint& at = shard.members.endpoint(to);
  const Bytes datagram = finish_for(shard, builder, at, starling_peers);
  send_datagram(shard, at, datagram, with_crc);
  ++shard.counters.gossip_packets;
  shard.counters.gossip_bytes += datagram.size();
  return true;
}

bool PacketBatcher::add(Bytes message) {
  const std::size_t bytes = builder_.size() + message.size() + 2 * compound_part_overhead_bytes;
  if (bytes > packet_payload_bytes(shard_) || builder_.parts() == compound_parts_max) send();
  return may_respond(shard_) && builder_.add(message);
}

void PacketBatcher::send() {
  if (builder_.parts() == 0) return;
  send_datagram(shard_, to_, builder_.finish(), false);
  builder_ = CompoundBuilder(shard_.packet_scratch);
}

void send_user_message(ShardState& shard, const Endpoint& to, Bytes message) {
  Writer out(shard.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  out.put(message);
  if (out.ok()) send_datagram(shard, to, out.written(), false);
}

void send_extension(ShardState& shard, const Endpoint& to, SyncCookie cookie,
                    const ExtensionBody& body, PeerSend how) {
  Writer out(shard.user_scratch);
  encode(cookie, body, out);
  if (out.ok()) send_to_peer(shard, to, out.written(), how);
}

void request_clocks(ShardState& shard, const Endpoint& peer) {
  send_extension(shard, peer, cookie_for(shard, peer.address), ClockSync{.is_request = true});
}

}  // namespace starling
