#include "tools/swarm/timing.h"

#include <algorithm>
#include <cmath>

#include "agent/base/member_names.h"
#include "core/swim/scaling.h"
#include "member/base/durations.h"
#include "sim/bounds.h"

namespace starling::agent::swarm {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr double busy_share = 0.6;
// The number of memberlist updates with short names that fit into a 1400-byte packet.
constexpr std::int64_t updates_per_packet = 16;

Duration scaled(Duration time, double by) {
  return Duration(static_cast<Duration::rep>(static_cast<double>(time.count()) * by));
}

// If each engine sends an update to this many random engines, a given engine misses it with
// probability e^-14, about one in a million. memberlist's retransmit count is higher, because it
// assumes one machine per member.
constexpr std::uint32_t repetitions_enough = 14;

unsigned retransmit_mult(unsigned own, std::uint32_t members) {
  unsigned mult = 1;
  while (mult < own && retransmit_limit(mult, members) < repetitions_enough) ++mult;
  return mult;
}

double stretch(Profile profile, Duration probe_interval) {
  const Duration own = SwimOptions::of(profile).probe_interval;
  return static_cast<double>(probe_interval.count()) / static_cast<double>(own.count());
}

}  // namespace

Duration probe_cost(std::uint32_t members, bool encrypted, Duration measured_cost) {
  // With tens of thousands of members, the rows no longer fit into the CPU caches.
  const Duration plain = std::chrono::microseconds(members > 50'000 ? 12 : 10);
  const Duration fast = encrypted ? plain + std::chrono::microseconds(4) : plain;
  // Double the measured cost. It comes from a small swarm, which fits into the CPU caches and has
  // no large tables to fill.
  return std::max<Duration>(fast, std::chrono::ceil<std::chrono::microseconds>(2 * measured_cost));
}

ProbeIntervalChoice choose_probe_interval(Profile profile, std::uint32_t members, unsigned threads,
                                          Duration cost) {
  const Duration profile_interval = SwimOptions::of(profile).probe_interval;
  const double needed = static_cast<double>(cost.count()) * members / (busy_share * threads);
  // Round up to tenths of a second for readability.
  const Duration rounded = milliseconds(100) * static_cast<std::int64_t>(std::ceil(needed / 1e8));
  const std::string work = std::to_string(members) + " probes of " + format_duration(cost) +
                           " on " + std::to_string(threads) + (threads == 1 ? " core" : " cores");
  if (rounded <= profile_interval) return {profile_interval, "profile default; fits " + work};
  return {rounded, work + " at 60 % CPU use"};
}

SwimOptions swim_options(Profile profile, Duration probe_interval, const Size& size) {
  SwimOptions swim = SwimOptions::of(profile);
  const double by = stretch(profile, probe_interval);
  swim.probe_interval = probe_interval;
  swim.probe_timeout = scaled(swim.probe_timeout, by);
  swim.gossip_to_the_dead_time = scaled(swim.gossip_to_the_dead_time, by);
  // Gossip runs once per engine, not per member, so it is cheap and its interval is never
  // lengthened.
  swim.gossip_interval = scaled(swim.gossip_interval, std::min(by, 1.0));
  swim.retransmit_mult = retransmit_mult(swim.retransmit_mult, size.members);
  // Anti-entropy compares digests, which costs only a ping while the tables are equal.
  swim.push_pull_interval = scaled(swim.push_pull_interval, std::min(by, 1.0));
  // A whole table passes through one stream. 20 us per member is ten times the actual cost.
  swim.stream_timeout = std::max<Duration>(scaled(swim.stream_timeout, std::max(by, 1.0)),
                                           std::chrono::microseconds(20) * size.members);
  return swim;
}

SerfOptions serf_options(Profile profile, Duration probe_interval) {
  SerfOptions serf;
  serf.coordinates = false;  // all members run on one machine
  const double by = stretch(profile, probe_interval);
  serf.reconnect_interval = scaled(serf.reconnect_interval, by);
  serf.flap_timeout = scaled(serf.flap_timeout, by);
  serf.broadcast_timeout = scaled(serf.broadcast_timeout, std::max(by, 1.0));
  // The reap interval limits how long a stale leave intent lasts in a swarm that is busy with other
  // updates.
  serf.reap_interval = scaled(serf.reap_interval, by);
  return serf;
}

Bounds::Bounds(const SwimOptions& swim, const SerfOptions& serf, const Size& size)
    : swim_(swim), serf_(serf), size_(size) {
  const auto rounds = static_cast<std::int64_t>(2 * size.engines);
  const auto health = static_cast<std::int64_t>(swim.awareness_max_multiplier);
  sweep = swim.probe_interval * (rounds + health);
  suspicion = sim::suspicion_max(swim, size.members);
  gossip = sim::dissemination(swim, size.members);
  exchange = swim.stream_timeout + gossip;
}

Duration Bounds::drain(std::uint32_t updates) const {
  const std::int64_t transmits = retransmit_limit(swim_.retransmit_mult, size_.members);
  const std::int64_t a_tick = updates_per_packet * std::max(1u, swim_.gossip_nodes);
  return swim_.gossip_interval * (std::int64_t{updates} * transmits / a_tick + 1);
}

Duration Bounds::detection(std::uint32_t victims) const {
  return sweep + suspicion + gossip + drain(victims);
}

Duration Bounds::spread(std::uint32_t changes) const {
  return gossip + drain(changes);
}

Duration Bounds::repair(std::uint32_t members) const {
  // The chance that 14 reconnects all fail is below 1e-6; see sim/bounds.h.
  return 14 * serf_.reconnect_interval + 2 * exchange + sweep + suspicion + drain(members);
}

}  // namespace starling::agent::swarm
