#include "core/state/time_messages.h"

#include <cstring>

#include "core/state/send.h"

namespace starling {

namespace {

constexpr std::uint32_t time_nonce_purpose = 0x7469'6d65;

}  // namespace

TimeNonce time_nonce(const ShardState& shard, Instant now, std::uint8_t ballot) {
  const auto sent_ns = static_cast<std::uint64_t>(now.time_since_epoch().count());
  const KeystreamBlock block = keystream_block(
      shard.cookie_key, {static_cast<std::uint32_t>(sent_ns),
                         static_cast<std::uint32_t>(sent_ns >> 32), time_nonce_purpose, ballot});
  // A cookie discloses only the start of a block.
  std::uint32_t tag = 0;
  std::memcpy(&tag, &block[block.size() - sizeof tag], sizeof tag);
  return {sent_ns, ballot, std::max(tag, 1u)};
}

std::optional<Instant> issued_at(const ShardState& shard, const TimeNonce& nonce) {
  const Instant at{Duration(static_cast<Duration::rep>(nonce.sent_ns))};
  if (nonce.tag == 0 || time_nonce(shard, at, nonce.ballot).tag != nonce.tag) return std::nullopt;
  return at;
}

void send_time(ShardState& shard, Instant now, const TimePeer& to, TimeMessage message) {
  message.cluster_us = time_us_at(now, shard.view->clock.lead());
  message.uptime_s = static_cast<std::uint32_t>((now - shard.created) / std::chrono::seconds(1));
  message.has_peers |= shard.has_live_peers();
  message.fleet = to.fleet;
  send_extension(shard, to.at, {}, message, {.fleet = to.fleet, .timed = true});
}

}  // namespace starling
