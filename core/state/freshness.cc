#include "core/state/freshness.h"

#include <utility>

#include "core/state/send.h"

namespace starling {

namespace {

// Limits reflection. A peer also learns the time from every other packet of this node.
constexpr std::uint32_t time_notices_per_second = 64;
// A later wall clock (the year 2097) is ignored, because the cluster clock would soon stop.
constexpr std::uint64_t wall_seconds_max = 0xf000'0000;

void report_offset(ShardState& shard, Instant now, TraceKind kind, const Endpoint& peer,
                   std::chrono::seconds offset) {
  shard.report.trace(now, kind,
                     {.endpoint = peer, .number = static_cast<std::uint64_t>(offset.count())},
                     shard.counters);
}

std::chrono::seconds age_of(const ShardState& shard, EnvelopeTime time) {
  return std::chrono::seconds(std::int64_t{to_number(shard.cluster_clock.time())} -
                              to_number(time));
}

// `source` is empty for the local wall clock.
void advance_cluster_clock(ShardState& shard, Instant now, EnvelopeTime time,
                           const Endpoint& source, bool expected = false) {
  const std::chrono::seconds step = shard.cluster_clock.witness(time);
  const auto window = std::chrono::ceil<std::chrono::seconds>(shard.options.replay_window);
  const std::chrono::seconds oldest = std::max(age_of(shard, {}), window) - window;
  shard.freshness.filter.oldest = EnvelopeTime{static_cast<std::uint32_t>(oldest.count())};
  if (step <= window || expected) return;
  ++shard.counters.clock_steps;
  report_offset(shard, now, TraceKind::clock_stepped, source, step);
}

void read_wall_clock(ShardState& shard, Instant now) {
  const Environment& environment = shard.options.environment;
  Freshness& state = shard.freshness;
  const std::uint64_t seconds = environment.wall_us(environment.context, now) / 1'000'000;
  const EnvelopeTime wall{seconds > wall_seconds_max ? 0 : static_cast<std::uint32_t>(seconds)};
  // The cluster clock lags after an idle period, so a step is measured against the last reading.
  const Duration lead = std::chrono::seconds(to_number(wall)) - now.time_since_epoch();
  const bool steady = lead - state.wall_lead.value_or(lead) <= shard.options.replay_window;
  state.wall_lead = lead;
  advance_cluster_clock(shard, now, wall, {}, steady);

  if (shard.id != ShardId{} || now < state.next_clock_warning) return;
  if (age_of(shard, wall) <= shard.options.replay_window) return;
  state.next_clock_warning = now + std::chrono::minutes(10);
  ++shard.counters.clock_warnings;
  report_offset(shard, now, TraceKind::clock_behind, {}, age_of(shard, wall));
}

}  // namespace

bool admit_time_notice(ShardState& shard, Instant now) {
  Freshness& state = shard.freshness;
  if (now >= state.notices_renewed_at) {
    state.notices_renewed_at = now + std::chrono::seconds(1);
    state.notices_left = time_notices_per_second;
  }
  if (state.notices_left == 0) return false;
  --state.notices_left;
  return true;
}

void begin_freshness(ShardState& shard, Instant now) {
  shard.freshness.reseed = shard.options.environment.entropy != nullptr;
  if (!has_freshness(shard)) return;
  shard.cluster_clock.tick(now);
  read_wall_clock(shard, now);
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
  if (const EnvelopeTime time = shard.cluster_clock.time(); time != state.subkey.time) {
    std::array<std::byte, 1> random;
    shard.nonces.fill(random);
    state.subkey = {time, std::to_integer<std::uint8_t>(random[0] & std::byte{subkey_groups - 1})};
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

bool witness_envelope(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, const EnvelopeFilter& filter) {
  shard.counters.serf_envelopes_in += envelope.kind == EnvelopeKind::serf;
  if (!envelope.has_time() || !filter.timed) return true;
  if (envelope.time > shard.cluster_clock.time())
    advance_cluster_clock(shard, now, envelope.time, from);
  if (!filter.is_stale(envelope)) return true;
  ++shard.counters.stale_envelopes;
  report_offset(shard, now, TraceKind::stale_envelope, from, age_of(shard, envelope.time));
  return false;
}

bool witness_datagram(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, std::span<const Bytes> messages) {
  if (!witness_envelope(shard, now, from, envelope, shard.freshness.filter)) {
    // The notice is a nack for sequence number 0, which no probe uses. Only its envelope matters.
    if (admit_time_notice(shard, now)) send_in_envelope(shard, from, Nack{}, EnvelopeKind::timed);
    return false;
  }
  if (envelope.kind == EnvelopeKind::serf) learn_envelope(shard, from, 0);
  // An outsider can obtain a time notice and resend it from the address of a Serf peer.
  if (envelope.has_time() && !shard.view->serf_endpoints->empty() && !messages.empty() &&
      static_cast<MessageType>(messages.front().front()) != MessageType::nack) {
    learn_envelope(shard, from, ability_timed_envelope);
  }
  return true;
}

}  // namespace starling
