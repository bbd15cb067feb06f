#include "core/direct/direct_messages.h"

#include "core/state/cookie.h"
#include "core/state/freshness.h"
#include "core/state/send.h"
#include "core/state/starling_peers.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

bool accepts_direct_messages(const ShardState& shard, Slot slot) {
  return is_exposed(shard.members.state(slot)) && speaks_extensions(shard.members.versions(slot));
}

// The peers that can handle a message.
struct ServicePeers {
  std::span<const std::uint64_t> bits;  // by slot
  std::uint32_t count;                  // in this shard
  std::atomic<std::uint32_t> ShardView::*published;
};

ServicePeers service_peers(const ShardState& shard, Bytes content) {
  using enum DirectMessageKind;
  const auto kind = static_cast<DirectMessageKind>(content.empty() ? std::byte{} : content.front());
  if (kind >= failed_request && kind < kv_probe) {
    return {shard.live_ordering_bits, shard.live_ordering_peers, &ShardView::live_ordering_peers};
  }
  if (kind >= kv_probe && kind < path_request) {
    return {shard.live_kv_bits, shard.live_kv_peers, &ShardView::live_kv_peers};
  }
  return {shard.live_starling_bits, shard.live_starling_peers, &ShardView::live_starling_peers};
}

// Requires at least one. Samples if that takes few attempts, and otherwise counts in the bitmap.
Slot random_service_peer(ShardState& shard, const ServicePeers& service) {
  constexpr std::uint32_t mean_attempts_max = 64;
  const auto lacks_service = [&](Slot slot) {
    return (service.bits[index_of(slot) / 64] >> index_of(slot) % 64 & 1) == 0;
  };
  std::array<Slot, 1> sampled;
  if (service.count >= shard.peers.size() / mean_attempts_max &&
      StarlingPeers(shard).sample(sampled, lacks_service) > 0)
    return sampled[0];
  return nth_slot(service.bits, shard.rng.below(service.count));
}

std::optional<Endpoint> address_for(ShardState& shard, const commands::DirectMessage& command) {
  if (!command.to.empty()) {
    const auto slot = shard.members.find(hash_name(command.to), command.to);
    if (!slot || !accepts_direct_messages(shard, *slot)) return std::nullopt;
    return shard.members.endpoint(*slot);
  }
  if (command.at.port != 0) return command.at;
  const ServicePeers service = service_peers(shard, command.content);
  if (service.count == 0) return std::nullopt;
  return shard.members.endpoint(random_service_peer(shard, service));
}

constexpr std::size_t direct_header_bytes = extension_header_bytes + sizeof(SyncCookie);

void send_direct_frame(ShardState& shard, const Endpoint& to,
                       const commands::DirectMessage& command) {
  std::array<std::byte, direct_header_bytes + direct_message_bytes_max> buffer;
  Writer out(buffer);
  encode(cookie_for(shard, to.address), DirectMessageFrame{command.echoed_cookie, command.content},
         out);
  send_to_peer(shard, to, out.written(), {.narrow = command.narrow, .fleet = command.fleet});
}

}  // namespace

ShardId random_recipient_shard(ShardState& shard, Bytes content) {
  const auto shares = shard.view->distribute(service_peers(shard, content).published, shard.rng, 1);
  const auto share = std::ranges::find(shares, std::uint8_t{1});
  return share == shares.end() ? shard.id
                               : ShardId{static_cast<std::uint8_t>(share - shares.begin())};
}

void send_direct_message(ShardState& shard, Instant now, std::uint64_t request_id,
                         const commands::DirectMessage& command) {
  const auto to = shard.digests ? address_for(shard, command) : std::nullopt;
  if (!to) return shard.report.done(now, request_id, CommandResult::no_recipient);
  if (command.content.size() > direct_message_bytes_max) {
    return shard.report.done(now, request_id, CommandResult::too_large, direct_message_bytes_max);
  }
  if (command.progress) shard.view->transfers.record(now, *to);
  send_direct_frame(shard, *to, command);
  ++shard.counters.direct_messages_sent;
  shard.report.done(now, request_id, CommandResult::ok);
}

Bytes open_fleet_packet(ShardState& shard, Instant now, const RxPacket& packet) {
  const auto result = shard.envelope_decoder.decode_envelope(
      packet.bytes, fleet_policy(shard), shard.cipher, shard.parts, shard.freshness.kinds);
  if (!witness_datagram(shard, now, {packet.from, true}, result.envelope,
                        shard.parts.first(result.parts)))
    return {};
  if (result.parts == 1 && shard.parts[0].size() <= packet.bytes.size()) return shard.parts[0];
  ++shard.counters.packets_dropped;
  if (!result.faulty) return {};
  shard.counters.packets_decrypt_failed += std::string_view(result.fault.layer) == "encryption";
  shard.report.trace(now, TraceKind::packet_dropped,
                     {.endpoint = packet.from, .error = result.fault}, shard.counters);
  return {};
}

void apply_direct_message(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
                          const DirectMessageFrame& frame, bool fleet) {
  const events::DirectMessage report{
      .at = from,
      .cookie = cookie,
      .proven = frame.echoed_cookie == cookie_for(shard, from.address),
      .content = frame.content,
      .fleet = fleet};
  ++(shard.report.send(now, report) ? shard.counters.direct_messages_received
                                    : shard.counters.direct_messages_dropped);
}

}  // namespace starling
