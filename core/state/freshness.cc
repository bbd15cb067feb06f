#include "core/state/freshness.h"

#include <utility>

#include "core/state/send.h"

namespace starling {

namespace {

// Limits reflection.
constexpr std::uint32_t time_requests_per_second = 64;

EnvelopeTime envelope_time(Instant now, TimeLead lead) {
  return EnvelopeTime{static_cast<std::uint32_t>(time_us_at(now, lead) / 1'000'000)};
}

std::uint32_t whole_seconds(Duration duration) {
  return static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::seconds>(duration).count());
}

bool is_in_window(const ShardState& shard, EnvelopeTime time, EnvelopeTime current) {
  return std::abs(std::int64_t{to_number(time)} - to_number(current)) <=
         whole_seconds(shard.options.replay_window);
}

void request_time(ShardState& shard, Instant now, const TimePeer& from) {
  Freshness& state = shard.freshness;
  if (now >= state.requests_renewed_at) {
    state.requests_renewed_at = now + std::chrono::seconds(1);
    state.requests_left = time_requests_per_second;
  }
  if (state.requests_left == 0) return;
  --state.requests_left;
  send_time(shard, now, from, {.nonce = time_nonce(shard, now)});
}

// Returns true if a peer has lately proven a time near `time`. Renews the proof in good time.
bool is_foreign_time(ShardState& shard, Instant now, const TimePeer& from, EnvelopeTime time) {
  Instant until = Instant::min();
  for (std::size_t index = 0; index < ClusterClock::foreign_max; ++index) {
    const ClusterClock::Foreign foreign = shard.view->clock.foreign(index);
    if (is_in_window(shard, time, envelope_time(now, foreign.lead)))
      until = std::max(until, foreign.until);
  }
  if (now + ClusterClock::foreign_lease / 2 >= until) request_time(shard, now, from);
  return now < until;
}

}  // namespace

void begin_freshness(ShardState& shard, Instant now) {
  shard.freshness.reseed = shard.options.environment.entropy != nullptr;
  if (has_freshness(shard))
    shard.freshness.subkey.time = envelope_time(now, shard.view->clock.lead());
}

EnvelopeKind datagram_envelope(const ShardState& shard, const Endpoint& to) {
  if (!has_freshness(shard) || shard.view->serf_endpoints->contains(to)) return EnvelopeKind::serf;
  return EnvelopeKind::timed;
}

EnvelopeKind stream_envelope(const ShardState& shard, const Endpoint& to) {
  const EnvelopeKind kind = datagram_envelope(shard, to);
  return kind == EnvelopeKind::timed ? kind : contact_envelope(shard);
}

EnvelopeKind contact_envelope(const ShardState& shard) {
  if (!has_freshness(shard)) return EnvelopeKind::serf;
  return shard.options.serf_envelope ? EnvelopeKind::contact : EnvelopeKind::timed;
}

Sealing next_sealing(ShardState& shard, EnvelopeKind kind) {
  Sealing sealing(Nonce{}, kind);
  if (!shard.cipher.enabled() || !shard.policy.verify_outgoing) return sealing;
  Freshness& state = shard.freshness;
  if (std::exchange(state.reseed, false)) {
    Entropy entropy{};
    if (!shard.options.environment.entropy(entropy)) ++shard.counters.entropy_failures;
    shard.nonces.reseed(entropy);
  }
  if (std::exchange(state.grouped, state.subkey.time) != state.subkey.time) {
    std::array<std::byte, 1> random;
    shard.nonces.fill(random);
    state.subkey.group = std::to_integer<std::uint8_t>(random[0] & std::byte{subkey_groups - 1});
  }
  sealing.subkey = state.subkey;
  shard.nonces.fill(sealing.nonce);
  shard.counters.serf_envelopes_out += kind == EnvelopeKind::serf;
  return sealing;
}

void learn_envelope(ShardState& shard, const Endpoint& at, std::uint8_t abilities) {
  if (!shard.options.serf_envelope || !has_freshness(shard)) return;
  SerfEndpoints& endpoints = *shard.view->serf_endpoints;
  (abilities & ability_timed_envelope) != 0 ? endpoints.remove(at) : endpoints.add(at);
}

void learn_member_envelope(ShardState& shard, Slot slot) {
  if (!has_freshness(shard)) return;
  learn_envelope(shard, shard.members.endpoint(slot), shard.members.versions(slot).abilities);
  shard.view->serf_endpoints->hold(shard.members.endpoint(slot), shard.members.hash(slot));
}

void forget_member_envelope(ShardState& shard, Slot slot) {
  if (has_freshness(shard) && !shard.members.endpoint(slot).address.empty())
    shard.view->serf_endpoints->release(shard.members.endpoint(slot), shard.members.hash(slot));
}

EnvelopeFilter stream_filter(const ShardState& shard, Instant now, Duration open) {
  EnvelopeFilter filter = shard.freshness.kinds;
  if (!has_freshness(shard)) return filter;
  filter.ahead_s = whole_seconds(shard.options.replay_window);
  filter.behind_s = filter.ahead_s + whole_seconds(open);
  filter.times.fill(shard.freshness.subkey.time);
  for (std::size_t index = 0; index < ClusterClock::foreign_max; ++index) {
    const ClusterClock::Foreign foreign = shard.view->clock.foreign(index);
    if (now < foreign.until) filter.times[index + 1] = envelope_time(now, foreign.lead);
  }
  return filter;
}

bool witness_envelope(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, bool stale) {
  shard.counters.serf_envelopes_in += envelope.kind == EnvelopeKind::serf;
  if (!stale) return true;
  ++shard.counters.stale_envelopes;
  const std::int64_t age_s =
      std::int64_t{to_number(shard.freshness.subkey.time)} - to_number(envelope.time);
  shard.report.trace(now, TraceKind::stale_envelope,
                     {.endpoint = from, .number = static_cast<std::uint64_t>(age_s)},
                     shard.counters);
  return false;
}

bool witness_datagram(ShardState& shard, Instant now, const TimePeer& from,
                      const EnvelopeInfo& envelope, std::span<const Bytes> messages) {
  // An outsider can obtain one, and resend it from the address of a Serf peer.
  if (messages.size() == 1 && is_extension<TimeMessage>(messages.front())) return true;
  const bool stale = envelope.has_time() && has_freshness(shard) &&
                     !is_in_window(shard, envelope.time, shard.freshness.subkey.time) &&
                     !is_foreign_time(shard, now, from, envelope.time);
  if (!witness_envelope(shard, now, from.at, envelope, stale)) return false;
  if (from.fleet) return true;
  if (envelope.kind == EnvelopeKind::serf) learn_envelope(shard, from.at, 0);
  if (envelope.has_time() && !shard.view->serf_endpoints->empty() && !messages.empty())
    learn_envelope(shard, from.at, ability_timed_envelope);
  return true;
}

}  // namespace starling
