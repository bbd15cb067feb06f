// The decisions of the failure detector, as pure functions.
//
// The functions use no table, clock or I/O. quorum_probe.h and heartbeat.h collect the facts and
// apply the decisions. docs/decisions/failure-detection.md gives the reason for each rule.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>

#include "core/api/detection.h"
#include "core/base/time.h"

namespace starling {

// ---- Quorum probes ------------------------------------------------------------------------------

// The number of addresses, other than this node's, among which a quorum probe finds its voters. A
// larger cluster is sampled.
inline constexpr std::uint32_t voters_max = 256;

// The voters of one quorum probe. The observer and the target's address are not voters.
struct QuorumTally {
  std::uint32_t voters = 0;
  std::uint32_t replied = 0;  // voters that replied to this probe
  std::uint32_t silent = 0;   // other voters, which recently left repeated requests unanswered
  bool sampled = false;       // the cluster has more addresses than the voters
};

// Whether the observer and `reached` voters are more than half of the cluster. A sample must exceed
// 60 %, which is more than three standard deviations above an even split.
constexpr bool is_majority(const QuorumTally& tally, std::uint32_t reached) {
  if (tally.sampled) return 5 * reached > 3 * tally.voters;
  return 2 * (reached + 1) > tally.voters + 2;
}
constexpr bool has_majority(const QuorumTally& tally) {
  return is_majority(tally, tally.replied);
}
// Whether asking every voter that is not silent could yield a majority. A cluster of two addresses
// has no voters and needs none.
constexpr bool may_have_majority(const QuorumTally& tally) {
  return tally.voters == 0 || is_majority(tally, tally.voters - tally.silent);
}

// Whether some of the `listed` members did not vote. That count includes the observer, the target
// and recently failed members, which may only be cut off.
constexpr bool is_partial(const QuorumTally& tally, std::uint32_t listed) {
  return tally.replied + 2 < listed;
}

// A probe ends after this many rounds if no voter has replied, if the replies are not a majority,
// and in any case.
inline constexpr std::uint32_t rounds_without_reply = 8;
inline constexpr std::uint32_t rounds_without_majority = 10;
inline constexpr std::uint32_t quorum_rounds_max = 14;

// The state of a quorum probe between two rounds. The target has not acked.
struct QuorumFacts {
  QuorumTally tally;
  std::uint32_t rounds = 0;                           // rounds completed
  std::uint32_t rounds_min = 0;                       // rounds that a verdict needs
  std::uint32_t reply_rounds = rounds_without_reply;  // rounds to wait for the first reply
  bool voters_current = false;  // the voters were listed recently enough to count a majority
  bool process_exited = false;  // the target's kernel has shown that the process is gone
  bool tcp_tried = false;       // a TCP ping had time to be acked, or none is needed
  bool relays_settled = false;  // an ack that a replying voter relays would have arrived by now
  // A voter replied to a request that was sent after a majority had replied, and a reply arrived in
  // the last round. Replies that were queued during a stall cannot satisfy both conditions.
  bool majority_confirmed = false;
};

// Returns the result of the probe, or nullopt if it needs another round.
constexpr std::optional<QuorumResult> judge_quorum(const QuorumFacts& facts) {
  const QuorumTally& tally = facts.tally;
  if (facts.rounds < facts.rounds_min) return std::nullopt;
  // With two addresses there is no voter, and no third member that a verdict could mislead.
  const bool pair = facts.voters_current && tally.voters == 0;
  const bool evidence = facts.process_exited ? tally.replied > 0 : facts.majority_confirmed;
  if ((pair || evidence) && facts.relays_settled && facts.tcp_tried) return QuorumResult::gone;

  if (tally.replied == 0 && !pair) {
    if (facts.rounds < facts.reply_rounds) return std::nullopt;
    return facts.voters_current ? QuorumResult::inconclusive : QuorumResult::deferred;
  }
  const bool counts_majority = facts.voters_current && !pair && !facts.process_exited;
  if (counts_majority && !has_majority(tally) &&
      (!may_have_majority(tally) || facts.rounds >= rounds_without_majority)) {
    return QuorumResult::no_majority;
  }
  if (facts.rounds < quorum_rounds_max) return std::nullopt;
  return facts.voters_current && facts.tcp_tried ? QuorumResult::inconclusive
                                                 : QuorumResult::deferred;
}

// With packet loss, one request may miss the only voter that reaches the target. If this many
// requests to reachable voters go unanswered, a verdict needs lossy_rounds_min rounds, and each
// asks all voters.
inline constexpr int lossy_requests_min = 2;
inline constexpr std::uint32_t lossy_rounds_min = 10;

// ---- Heartbeat timeouts -------------------------------------------------------------------------

// With detection time D, a step is D / 16. An observer waits three steps for a heartbeat ack, and a
// quorum probe takes five more.
inline constexpr int steps_per_detect_time = 16;
inline constexpr std::uint32_t heartbeat_attempts = 3;
inline constexpr std::uint32_t quorum_rounds_min = 5;

// Returns the rounds that a verdict needs if the observer's own link may have been down until
// `gap_end`, relative to the start of the probe. Only the silence after that time counts.
constexpr std::uint32_t rounds_after_gap(Duration gap_end, Duration step) {
  const Duration needed = gap_end + (heartbeat_attempts + quorum_rounds_min) * step;
  return static_cast<std::uint32_t>(
      std::clamp<Duration::rep>((needed + step / 2) / step, 0, quorum_rounds_max));
}

// The detection time is doubled at most this many times.
inline constexpr std::uint8_t doublings_max = 3;
// The detection time is halved after this long without a silence that needs it.
inline constexpr Duration doubling_lifetime = std::chrono::seconds(30);

// How many times the detection time of a member is currently doubled. Zero-initialized when unused.
struct Doublings {
  std::uint8_t count = 0;
  Instant needed_at{};  // when `count` was last needed or lowered
};

// Returns the doublings after a heartbeat was acked `silence` after it was first sent. The timeout,
// which is half of the detection time, becomes at least twice the longest recent silence. A silence
// beyond the longest detection time was an outage, which says nothing about the next one.
constexpr Doublings doublings_after(Doublings before, Instant now, Duration requested,
                                    Duration silence) {
  if (silence > requested * (1 << doublings_max)) return before;
  std::uint8_t needed = 0;
  while (needed < doublings_max && 4 * silence > requested * (1 << needed)) ++needed;
  if (needed >= before.count) return {needed, now};
  if (now - before.needed_at < doubling_lifetime) return before;
  return {static_cast<std::uint8_t>(before.count - 1), now};
}

// Returns the round-trip estimate after a sample. A lower sample is adopted at once. A higher one
// may be due to a short pause and is smoothed, unless it exceeds the requested detection time.
constexpr Duration round_trip_after(Duration estimate, Duration requested, Duration sample) {
  return sample < estimate || sample > requested ? sample : estimate + (sample - estimate) / 8;
}

// Returns the detection time in effect, whose step is at least one round trip. Returns zero if that
// needs more than doublings_max doublings; only SWIM then detects a failure.
constexpr Duration effective_detect_time(Duration requested, Doublings doublings,
                                         Duration round_trip) {
  for (std::uint8_t count = doublings.count; count <= doublings_max; ++count) {
    const Duration time = requested * (1 << count);
    if (time >= steps_per_detect_time * round_trip) return time;
  }
  return Duration::zero();
}

// Whether a path is lossy. `retried` has a bit for each of the last 32 heartbeats whose first ping
// was not acked. The two thresholds differ, so that the state does not oscillate.
constexpr bool is_lossy(bool was_lossy, std::uint32_t retried) {
  return std::popcount(retried) >= (was_lossy ? 1 : 4);
}

}  // namespace starling
