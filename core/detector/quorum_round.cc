#include "core/detector/quorum_round.h"

#include <algorithm>
#include <optional>

#include "core/detector/quorum_probe.h"
#include "core/state/send.h"
#include "core/sync/sync.h"

namespace starling {

namespace {

// A wide round asks a voter that does not reply at most this many times to ping the target.
constexpr std::uint8_t relay_attempts_max = 2;

std::uint32_t entry_of(const DetectorState& detector, const QuorumProbe& probe) {
  return static_cast<std::uint32_t>(&probe - detector.quorum_probes.entries.data());
}

// The target's ping. It is brief, because only the arrival of the ack matters.
Ping target_ping(const DetectorState& detector, const QuorumProbe& probe) {
  const std::uint32_t index = entry_of(detector, probe);
  return {.sequence = QuorumSequence{index, probe.generation, QuorumSequence::target_round}.pack(),
          .node = target_name(detector, probe),
          .source = {},
          .digest_summary = digest_summary_brief};
}

// `planned` is true if the probe's reservation includes the datagram.
void count_quorum_datagram(DetectorState& detector, Instant now, QuorumProbe& probe, bool planned) {
  ++detector.shard.counters.quorum_probe_packets;
  detector.quorum_probes.sent.add(now, 1);
  if (!planned || probe.reserved == 0) return;
  --probe.reserved;
  --detector.quorum_probes.reserved;
}

// A queue or firewall in a host drops a segmented send as a whole, so that it would be one attempt.
void ping_target(DetectorState& detector, Instant now, QuorumProbe& probe) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(target_ping(detector, probe), out);
  if (out.ok()) send_uncompressed(detector.shard, probe.target.at, out.written());
  detector.shard.out.ungroup_last();
  count_quorum_datagram(detector, now, probe, true);
}

// A request carries the indirect ping and the voter's own ping in one datagram. A voter that has
// left several requests unanswered may be relaying them all on a one-way link, and so flood the
// target. Its further retries carry only its own ping.
void ask_voter(DetectorState& detector, Instant now, QuorumProbe& probe, std::uint32_t voter,
               bool planned) {
  ShardState& shard = detector.shard;
  const Hosted* const representative = shard.hosted.representative();
  if (representative == nullptr) return;
  const Source source = own_source(shard, *representative);
  const Ping relayed = target_ping(detector, probe);
  const QuorumSequence sequence{entry_of(detector, probe), probe.generation, probe.rounds, voter};
  const Endpoint& to = detector.voters.table.address(voter).at;
  const Ping ping{.sequence = sequence.pack(),
                  .node = {},
                  .source = source,
                  .digest_summary = digest_summary_brief};
  if (probe.asked.contains(voter) && !probe.replied.contains(voter) &&
      detector.voters.table.attempts(voter) >= relay_attempts_max && probe.round.wide) {
    send_message(shard, to, ping, 0);
  } else {
    send_together(shard, to,
                  IndirectPing{.sequence = relayed.sequence,
                               .target = probe.target.at.address.bytes(),
                               .port = probe.target.at.port,
                               .node = relayed.node,
                               .nack = false,
                               .source = source},
                  ping);
  }
  probe.asked.insert(voter);
  probe.first_asked_round = probe.first_asked_round.value_or(probe.rounds);
  if (probe.replied.contains(voter)) ++probe.repeats_unanswered[probe.rounds];
  detector.voters.table.record_request(voter, now);
  count_quorum_datagram(detector, now, probe, planned);
}

// Asks the voter in a wide round, unless that is known to be pointless.
void ask_if_needed(DetectorState& detector, Instant now, QuorumProbe& probe, std::uint32_t voter) {
  const VoterTable& table = detector.voters.table;
  if (!table.may_vote(voter, probe.target.rank)) return;
  if (probe.replied.contains(voter) && !probe.lossy) return;
  if (probe.queued_voter == voter) return ask_voter(detector, now, probe, voter, !probe.widened);
  if (table.is_silent(voter, now) || table.is_being_retried(voter, now, probe.step)) return;
  if (probe.majority_round != 0 && !probe.lossy && table.attempts(voter) >= relay_attempts_max)
    return;
  const bool planned = !probe.widened;
  if (!planned && quorum_rate_in_use(detector, now) >= quorum_rate_limit(detector)) return;
  ask_voter(detector, now, probe, voter, planned);
}

// Returns the next voter in round-robin order. Beside a wide round, prefers voters that have
// replied, because their next reply confirms the majority. Otherwise prefers voters that are not
// silent.
std::optional<std::uint32_t> next_voter(const DetectorState& detector, Instant now,
                                        QuorumProbe& probe) {
  const VoterTable& table = detector.voters.table;
  std::optional<std::uint32_t> chosen;
  for (std::uint32_t tried = 0; tried < table.end(); ++tried) {
    const std::uint32_t voter = (probe.cursor + tried) % table.end();
    if (!table.may_vote(voter, probe.target.rank)) continue;
    const bool preferred =
        probe.round.wide ? probe.replied.contains(voter) : !table.is_silent(voter, now);
    if (preferred || !chosen) chosen = voter;
    if (preferred) break;
  }
  if (chosen) probe.cursor = *chosen + 1;
  return chosen;
}

}  // namespace

std::string_view target_name(const DetectorState& detector, const QuorumProbe& probe) {
  return as_text(detector.quorum_probes.names.subspan(
      entry_of(detector, probe) * detector.shard.options.capacity.name_bytes_max,
      probe.name_bytes));
}

std::uint32_t quorum_rate_limit(const DetectorState& detector) {
  constexpr std::uint64_t per_member = 8, upper = 50'000;
  const ShardState& shard = detector.shard;
  // Shard 0 owns its share of the successors.
  const std::uint64_t members =
      shard.hosted.size() + std::uint64_t{detector.heartbeats.living()} * shard.shards;
  return static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>(per_member * members, quorum_datagrams_per_second, upper));
}

std::uint32_t quorum_rate_in_use(DetectorState& detector, Instant now) {
  return detector.quorum_probes.sent.total(now) + detector.quorum_probes.reserved;
}

bool send_quorum_round(DetectorState& detector, Instant now, QuorumProbe& probe) {
  const Outbox& out = detector.shard.out;
  QuorumProbe::Round& round = probe.round;
  for (; round.pings > 0; --round.pings) {
    if (out.full()) return false;
    ping_target(detector, now, probe);
  }
  for (; round.wide && round.next_voter < detector.voters.table.end(); ++round.next_voter) {
    if (out.full()) return false;
    ask_if_needed(detector, now, probe, round.next_voter);
  }
  for (; round.requests > 0; --round.requests) {
    if (out.full()) return false;
    const std::optional<std::uint32_t> voter = next_voter(detector, now, probe);
    if (!voter) break;
    ask_voter(detector, now, probe, *voter, true);
  }
  return true;
}

bool send_quorum_stream_ping(DetectorState& detector, Instant now, const QuorumProbe& probe,
                             Instant deadline) {
  Ping ping = target_ping(detector, probe);
  ping.digest_summary = {};
  const Endpoint& own = detector.shard.options.advertise;
  ping.source = {own.address.bytes(), own.port, detector.shard.representative_name()};
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(ping, out);
  return out.ok() &&
         dial_ping(detector.sync, now, probe.target.at, {ping.sequence, deadline, out.written()});
}

}  // namespace starling
