#include "core/detector/quorum_probe.h"

#include <algorithm>

#include "core/base/backoff.h"
#include "core/base/endpoint.h"
#include "core/detector/quorum_round.h"
#include "core/detector/voters.h"
#include "core/state/overload.h"
#include "core/state/send.h"

namespace starling {

namespace {

using detector_messages::QuorumOutcome;
using detector_messages::QuorumRequest;

// An exit is evidence in itself, so its probe needs fewer rounds. They double in
// length, so that the probe can still wait for distant voters.
constexpr std::uint32_t exit_rounds_min = 3;
// A TCP ping needs two round trips, and a round is at least one.
constexpr std::uint32_t tcp_rounds = 3;
// The pings and repeated requests of a probe of typical length.
constexpr std::uint32_t narrow_probe_datagrams = 2 * pings_per_round * rounds_without_reply;
// After this many consecutive suspects have acked no probe, many members have failed at once.
constexpr std::uint32_t mass_failure_probes = 8;
constexpr Duration mass_failure_lifetime = std::chrono::seconds(5);
// Every node of a minority ends each suspicion itself, at about the same time. With more voters
// than this, their probes would flood a suspect that can still receive.
constexpr std::uint32_t minority_probe_voters_max = 32;
// Progress defers the end of a suspicion for this long. Voters report none that is older.
constexpr Duration progress_lifetime = std::chrono::seconds(2);

// Returns the time after which progress contradicts the reason for the probe.
Instant silence_start(const QuorumRequest& request, Instant now) {
  if (request.ignores_progress || request.key.reason == QuorumReason::process_exit)
    return Instant::max();
  if (request.key.reason == QuorumReason::suspicion) return now - progress_lifetime;
  return now - (heartbeat_attempts - 1) * request.step;  // one step allows for packets in transit
}

std::uint32_t rounds_min(const QuorumProbe& probe) {
  if (probe.checks_exit()) return exit_rounds_min;
  return std::max(probe.rounds_for_gap,
                  probe.lossy && probe.widened ? lossy_rounds_min : quorum_rounds_min);
}

Duration round_length(Duration step, Duration step_max, std::uint32_t round) {
  return std::max(step, Backoff{step, step_max}.delay(round));
}

// Whether voters that are known to be reachable have left requests unanswered.
bool shows_loss(const QuorumProbe& probe, Instant now) {
  int lost = 0;
  for (std::uint32_t round = 0; round < probe.rounds; ++round) {
    if (probe.round_sent[round] + 2 * probe.longest_reply <= now)
      lost += std::max<int>(probe.repeats_unanswered[round], 0);
  }
  return lost >= lossy_requests_min;
}

// An outage of this node shows as a gap in another member's acks, and during the probe as rounds
// without any reply.
void discount_own_outage(const DetectorState& detector, QuorumProbe& probe) {
  if (probe.key.reason != QuorumReason::missed_heartbeats) return;
  const auto discount = [&](Instant end) {
    probe.rounds_for_gap =
        std::max(probe.rounds_for_gap, rounds_after_gap(end - probe.began, probe.step));
  };
  if (const auto& gap = detector.quorum_probes.last_gap; gap.began <= probe.began)
    discount(std::min(gap.ended, probe.began));
  if (probe.first_replied_round > probe.first_asked_round)
    discount(probe.round_sent[*probe.first_replied_round]);
}

TimerId timer_of(const DetectorState& detector, const QuorumProbe& probe) {
  return detector.quorum_timer(
      static_cast<std::uint32_t>(&probe - detector.quorum_probes.entries.data()));
}

QuorumTally tally_of(const DetectorState& detector, Instant now, const QuorumProbe& probe) {
  return detector.voters.table.tally(now, probe.target.rank, probe.replied);
}

void close_probe(DetectorState& detector, QuorumProbe& probe) {
  QuorumProbes& probes = detector.quorum_probes;
  detector.shard.wheel.cancel(timer_of(detector, probe));
  probe.running = false;
  --probes.running;
  probes.reserved -= probe.reserved;
}

void finish_probe(DetectorState& detector, Instant now, QuorumProbe& probe, QuorumOutcome outcome) {
  QuorumProbes& probes = detector.quorum_probes;
  outcome.key = probe.key;
  outcome.tally = tally_of(detector, now, probe);
  if (outcome.result == QuorumResult::deferred) {
    ++detector.shard.counters.quorum_probes_deferred;
  } else if (probe.key.reason == QuorumReason::suspicion) {
    probes.unreachable = outcome.result == QuorumResult::alive ? 0 : probes.unreachable + 1;
    probes.unreachable_at = now;
  }
  close_probe(detector, probe);
  send_to_shard(detector, now, probe.requester, outcome);
}

// Whether the probe fits into the table and the rate limit. Suspicions may use half of each, so
// that thousands of them cannot delay a heartbeat verdict. The probe of an address decides for many
// members, so it may exceed the rate limit by a quarter. The probe of an exit is short and cannot
// be repeated later, and the number of liveness connections bounds its rate.
bool has_capacity(DetectorState& detector, Instant now, QuorumReason reason,
                  std::uint32_t datagrams) {
  const std::uint32_t running = detector.quorum_probes.running;
  const std::uint32_t rate = quorum_rate_in_use(detector, now) + datagrams;
  const std::uint32_t limit = quorum_rate_limit(detector);
  constexpr std::uint32_t entries = QuorumProbe::probes_max;
  switch (reason) {
    case QuorumReason::suspicion:
      return running < entries / 2 && rate <= limit / 2;
    case QuorumReason::missed_heartbeats:
      return running < entries * 7 / 8 && rate <= limit;
    case QuorumReason::host_failure:
      return running < entries && rate <= limit + limit / 4;
    case QuorumReason::process_exit:
      return running < entries;
  }
  return false;
}

// Returns the result for a probe that does not fit. In a minority or after a mass failure,
// suspicions can expire faster than they are probed. The SWIM timeout then decides, without a
// broadcast.
QuorumResult result_without_probe(DetectorState& detector, Instant now, QuorumReason reason,
                                  const QuorumTally& tally) {
  const QuorumProbes& probes = detector.quorum_probes;
  if (reason == QuorumReason::suspicion) {
    if (!may_have_majority(tally)) return QuorumResult::no_majority;
    const bool recent = now - probes.unreachable_at < mass_failure_lifetime;
    if (recent && probes.unreachable >= mass_failure_probes) return QuorumResult::inconclusive;
  }
  ++detector.shard.counters.quorum_probes_deferred;
  return QuorumResult::deferred;
}

// Returns the voter that a probe asks first: the last one that relayed an ack, because it may be
// the only path between two zones.
std::uint32_t first_voter(DetectorState& detector) {
  const VoterTable& table = detector.voters.table;
  for (std::uint32_t voter = 0; voter < table.end(); ++voter) {
    if (table.address(voter).rank == detector.quorum_probes.last_relay) return voter;
  }
  return detector.shard.rng.below(voters_max);
}

// Returns true if the shard stalled or is overloaded. Missing acks then prove nothing.
bool shard_stalled(const ShardState& shard, Instant now, const QuorumProbe& probe) {
  if (probe.checks_exit()) return false;
  if (probe.key.reason == QuorumReason::suspicion) return !is_keeping_up(shard, now);
  return shard.is_overloaded() || now - probe.due > probe.step + std::chrono::milliseconds(1);
}

bool needs_tcp_ping(const ShardState& shard, const QuorumProbe& probe) {
  const SwimOptions& swim = shard.options.swim;
  return swim.streams && swim.stream_pings && !probe.checks_exit();
}

QuorumFacts facts_of(const DetectorState& detector, Instant now, const QuorumProbe& probe) {
  return {.tally = tally_of(detector, now, probe),
          .rounds = probe.rounds,
          .rounds_min = rounds_min(probe),
          // A suspect has had its whole timeout, so its probe does not wait longer for a reply.
          .reply_rounds = probe.key.reason == QuorumReason::suspicion ? quorum_rounds_min
                                                                      : rounds_without_reply,
          .voters_current = voters_are_current(detector, probe.began),
          .process_exited = probe.checks_exit(),
          .tcp_tried = !needs_tcp_ping(detector.shard, probe) ||
                       (probe.tcp_round != 0 && probe.rounds >= probe.tcp_round + tcp_rounds),
          .relays_settled = now >= probe.settles,
          .majority_confirmed =
              probe.confirmed && probe.last_reply >= probe.round_sent[probe.rounds - 1]};
}

// TCP pings may hold a quarter of the streams, so that they cannot block joins. Probes of suspects
// leave half of those to the heartbeats. TCP retransmits too late for a probe, so each further
// round dials again, within half of that share.
void start_tcp_ping(DetectorState& detector, Instant now, QuorumProbe& probe) {
  ShardState& shard = detector.shard;
  if (probe.rounds == 0 || !needs_tcp_ping(shard, probe)) return;
  const std::uint32_t share =
      (probe.key.reason == QuorumReason::suspicion ? 8 : 4) * (probe.tcp_round != 0 ? 2 : 1);
  const std::uint32_t open = open_stream_pings(detector.sync);
  if (open >= std::max(1u, shard.options.capacity.streams_max / share)) return;
  const bool sent = send_quorum_stream_ping(detector, now, probe, now + tcp_rounds * probe.step);
  if (sent && probe.tcp_round == 0) probe.tcp_round = probe.rounds;
}

void open_round(DetectorState& detector, Instant now, QuorumProbe& probe,
                const QuorumFacts& facts) {
  const QuorumTally& tally = facts.tally;
  if (probe.majority_round == 0 && probe.widened && has_majority(tally))
    probe.majority_round = probe.rounds;
  // A verdict needs a wide round, its replies and a confirming round. Widening waits for a reply,
  // so that an isolated or overloaded node adds no load.
  const bool wide = probe.may_widen && !probe.checks_exit() && facts.voters_current &&
                    probe.rounds + 3 >= quorum_rounds_min && tally.replied > 0 &&
                    may_have_majority(tally);
  // An exit needs one reply. Most voters may have exited too, so each round asks more of them.
  const bool searches = probe.checks_exit() && tally.replied == 0 &&
                        quorum_rate_in_use(detector, now) < quorum_rate_limit(detector);
  const std::uint32_t requests =
      searches ? std::min(pings_per_round << std::min(probe.rounds, 3u), tally.voters) : 0;
  // Without hope of a verdict, a request only checks for isolation and for another path.
  const bool hopeless = !probe.checks_exit() && (!probe.may_widen || !may_have_majority(tally));
  probe.round = {.open = true,
                 .wide = wide,
                 .pings = pings_per_round,
                 .requests = hopeless ? pings_per_round / 3 : std::max(requests, pings_per_round)};
  // A long probe outlasts its reservation. At the rate limit it continues with single datagrams.
  if (probe.reserved == 0 &&
      quorum_rate_in_use(detector, now) + 2 * pings_per_round > quorum_rate_limit(detector))
    probe.round.pings = probe.round.requests = 1;
  probe.round_sent[probe.rounds] = now;
  start_tcp_ping(detector, now, probe);
}

// The first wide round is the third. Two rounds remain before any result, in which the host can ask
// voters outside the cluster; see commands::ConfirmFailure.
void report_short_quorum(DetectorState& detector, Instant now, const QuorumProbe& probe,
                         const QuorumTally& tally) {
  if (probe.checks_exit() || probe.rounds < quorum_rounds_min - 2 || has_majority(tally)) return;
  ShardState& shard = detector.shard;
  shard.report.trace(now, TraceKind::quorum_short,
                     {.name = target_name(detector, probe),
                      .number = static_cast<std::uint64_t>(probe.step.count())},
                     shard.counters);
}

void record_voter_reply(DetectorState& detector, Instant now, QuorumProbe& probe,
                        const QuorumSequence& sequence) {
  if (sequence.round >= probe.rounds + probe.round.open || !probe.asked.contains(sequence.voter))
    return;
  ++detector.shard.counters.acks_received;
  probe.last_reply = now;
  probe.first_replied_round = probe.first_replied_round.value_or(sequence.round);
  const Duration round_trip = now - probe.round_sent[sequence.round];
  probe.longest_reply = std::max(probe.longest_reply, round_trip);
  std::int16_t& unanswered = probe.repeats_unanswered[sequence.round];
  if (probe.replied.contains(sequence.voter) && unanswered > 0) --unanswered;
  if (probe.majority_round != 0) {
    probe.confirmed |= sequence.round >= probe.majority_round;
  } else if (!probe.replied.contains(sequence.voter)) {
    // The voter's round trip to the target is at most the sum of this node's round trips to both.
    probe.settles = std::max(probe.settles, now + round_trip + probe.round_trip);
  }
  probe.replied.insert(sequence.voter);
}

bool awaits_queued_voter(const QuorumProbe& probe) {
  return probe.queued_voter && !probe.replied.contains(*probe.queued_voter);
}

void note_queued_peer(const DetectorState& detector, QuorumProbe& probe,
                      TransferProgress::Entry progress) {
  if (progress.at <= probe.silent_since || awaits_queued_voter(probe)) return;
  const VoterTable& table = detector.voters.table;
  for (std::uint32_t voter = 0; voter < table.end(); ++voter) {
    if (table.may_vote(voter, probe.target.rank) &&
        TransferProgress::id_of(table.address(voter).at) == progress.peer)
      probe.queued_voter = voter;
  }
}

QuorumProbe* probe_of(DetectorState& detector, const QuorumSequence& sequence) {
  QuorumProbe& probe = detector.quorum_probes.entries[sequence.probe];
  return probe.running && probe.generation == sequence.generation ? &probe : nullptr;
}

}  // namespace

Duration quorum_outcome_timeout(const QuorumRequest& request) {
  Duration timeout = std::chrono::milliseconds(100);
  for (std::uint32_t round = 0; round < quorum_rounds_max; ++round)
    timeout += round_length(request.step, request.step_max, round);
  return timeout;
}

void start_quorum_probe(DetectorState& detector, Instant now, ShardId requester,
                        const QuorumRequest& request) {
  ShardState& shard = detector.shard;
  QuorumProbes& probes = detector.quorum_probes;
  refresh_voters(detector, now);
  const RankedAddress target{rank_of(request.at, shard.options.seed), request.at};
  const QuorumTally tally = detector.voters.table.tally(now, target.rank, {});
  const bool may_widen =
      request.key.reason != QuorumReason::process_exit && may_have_majority(tally);
  const std::uint32_t voters = detector.voters.listed_at != Instant{}
                                   ? tally.voters - tally.silent
                                   : std::min(voters_max, shard.nodes());
  const std::uint32_t datagrams = narrow_probe_datagrams + (may_widen ? voters : 0);

  const bool floods = request.key.reason == QuorumReason::suspicion && !may_widen &&
                      tally.voters > minority_probe_voters_max;
  const bool advances = shard.view->transfers.last(request.at) > silence_start(request, now);
  if (advances || floods || !has_capacity(detector, now, request.key.reason, datagrams)) {
    const QuorumResult result =
        advances ? QuorumResult::deferred
                 : result_without_probe(detector, now, request.key.reason, tally);
    send_to_shard(detector, now, requester,
                  QuorumOutcome{.key = request.key, .result = result, .tally = tally});
    return;
  }

  while (probes.entries[probes.next].running)
    probes.next = (probes.next + 1) % QuorumProbe::probes_max;
  const std::uint32_t index = probes.next;
  probes.next = (index + 1) % QuorumProbe::probes_max;
  QuorumProbe& probe = probes.entries[index];
  probe = {.running = true,
           .generation =
               static_cast<std::uint8_t>((probe.generation + 1u) % QuorumSequence::generations),
           .requester = requester,
           .key = request.key,
           .target = target,
           .name_bytes = static_cast<std::uint16_t>(request.name.size()),
           .step = request.step,
           .step_max = request.step_max,
           .round_trip = request.round_trip,
           .began = now,
           .due = now,
           .reserved = datagrams,
           .may_widen = may_widen,
           .cursor = first_voter(detector)};
  std::ranges::copy(as_bytes(request.name),
                    probes.names.subspan(index * shard.options.capacity.name_bytes_max).begin());
  probe.silent_since = silence_start(request, now);
  ++probes.running;
  probes.reserved += datagrams;
  ++shard.counters.quorum_probes;
  // Send from the timer handler, because the caller may have no tx buffers. A time in the past
  // makes the timer fire without waiting for the next tick.
  shard.wheel.arm(detector.quorum_timer(index), Instant{});
}

void cancel_quorum_probe(DetectorState& detector, const QuorumKey& key) {
  for (QuorumProbe& probe : detector.quorum_probes.entries) {
    if (probe.running && probe.key == key) return close_probe(detector, probe);
  }
}

void quorum_probe_due(DetectorState& detector, Instant now, std::uint32_t index) {
  ShardState& shard = detector.shard;
  QuorumProbe& probe = detector.quorum_probes.entries[index];
  if (!probe.running) return;
  if (shard_stalled(shard, now, probe) ||
      shard.view->transfers.last(probe.target.at) > probe.silent_since)
    return finish_probe(detector, now, probe, {.result = QuorumResult::deferred});
  if (!probe.round.open) {
    refresh_voters(detector, now);
    // The first scan for voters ends sooner than a round without voters would.
    if (detector.voters.listed_at == Instant{} &&
        shard.walks.pending(detector.timer(DetectorTimer::address_scan))) {
      probe.due = now;
      return shard.wheel.arm(detector.quorum_timer(index), now);
    }
    probe.lossy = probe.lossy || shows_loss(probe, now);
    discount_own_outage(detector, probe);
    const QuorumFacts facts = facts_of(detector, now, probe);
    note_queued_peer(detector, probe, shard.view->transfers.last_queued());
    std::optional<QuorumResult> result = judge_quorum(facts);
    if (result == QuorumResult::gone && awaits_queued_voter(probe))
      result =
          probe.rounds < quorum_rounds_max ? std::nullopt : std::optional(QuorumResult::deferred);
    if (result) return finish_probe(detector, now, probe, {.result = *result});
    report_short_quorum(detector, now, probe, facts.tally);
    open_round(detector, now, probe, facts);
  }
  if (!send_quorum_round(detector, now, probe))
    return shard.wheel.arm(detector.quorum_timer(index), Instant{});
  probe.widened |= probe.round.wide;
  probe.round.open = false;
  // A round that was sent late keeps at least half of its length.
  const Duration length = round_length(probe.step, probe.step_max, probe.rounds++);
  probe.due = std::max(probe.due + length, now + length / 2);
  shard.wheel.arm(detector.quorum_timer(index), probe.due);
}

void apply_quorum_ack(DetectorState& detector, Instant now, SequenceNumber number,
                      const Endpoint& from) {
  ShardState& shard = detector.shard;
  const QuorumSequence sequence = QuorumSequence::unpack(number);
  const bool from_voter = sequence.round != QuorumSequence::target_round;
  // Even a reply to a probe that has ended shows that the voter is not silent.
  if (from_voter) detector.voters.table.record_reply(sequence.voter);
  QuorumProbe* const probe = probe_of(detector, sequence);
  if (probe == nullptr) {
    ++shard.counters.acks_unmatched;
    return;
  }
  if (from_voter) return record_voter_reply(detector, now, *probe, sequence);
  ++shard.counters.acks_received;
  QuorumOutcome outcome{.result = QuorumResult::alive, .path = PathState::healthy};
  if (!same_endpoint(from, probe->target.at)) {
    outcome.path = PathState::indirect;
    outcome.relay = from;
    detector.quorum_probes.last_relay = rank_of(from, shard.options.seed);
  }
  finish_probe(detector, now, *probe, outcome);
}

void report_progress(ShardState& shard, Instant now, const IndirectPing& ping, const Endpoint& to) {
  if (ping.nack || !is_quorum_ack(ping.sequence)) return;
  const Endpoint target{IpAddress(ping.target), ping.port};
  const TransferProgress& transfers = shard.view->transfers;
  for (const auto& [peer, at] :
       {{TransferProgress::id_of(target), transfers.last(target)}, transfers.last_queued()}) {
    if (at < now - progress_lifetime) continue;
    const auto age_ms =
        static_cast<std::uint16_t>((now - std::min(now, at)) / std::chrono::milliseconds(1));
    send_extension(shard, to, {}, ProgressReport{ping.sequence, peer, age_ms});
  }
}

void apply_progress_report(DetectorState& detector, Instant now, const ProgressReport& report) {
  QuorumProbe* const probe = probe_of(detector, QuorumSequence::unpack(report.sequence));
  const Instant at = now - std::chrono::milliseconds(report.age_ms);
  if (probe == nullptr || at <= probe->silent_since) return;
  if (report.peer != TransferProgress::id_of(probe->target.at))
    return note_queued_peer(detector, *probe, {report.peer, at});
  finish_probe(detector, now, *probe, {.result = QuorumResult::deferred});
}

void apply_quorum_stream_ack(DetectorState& detector, Instant now, SequenceNumber sequence) {
  QuorumProbe* const probe = probe_of(detector, QuorumSequence::unpack(sequence));
  if (probe == nullptr) return;
  finish_probe(detector, now, *probe, {.result = QuorumResult::alive, .path = PathState::tcp_only});
}

}  // namespace starling
