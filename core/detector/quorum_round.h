// Sends the datagrams of one round of a quorum probe (quorum_probe.h), within the rate limit.
//
// Runs on shard 0.
#pragma once

#include "core/detector/state.h"

namespace starling {

// A round sends this many pings to the target, and at least this many requests to voters. A live
// member misses all 33 pings before a verdict with a probability of 2e-10 at 30 % loss.
inline constexpr std::uint32_t pings_per_round = 6;

// The contents of a quorum probe's sequence number.
struct QuorumSequence {
  // The `round` of the pings that the target acks, directly or through a voter.
  static constexpr std::uint32_t target_round = 15;
  static constexpr std::uint32_t generations = 8;
  static_assert(quorum_rounds_max <= target_round);

  std::uint32_t probe = 0;  // index in QuorumProbes::entries
  std::uint32_t generation = 0;
  std::uint32_t round = 0;
  std::uint32_t voter = 0;

  // The shard id in the top byte is 0.
  constexpr SequenceNumber pack() const {
    return SequenceNumber{quorum_sequence_bit | probe << 15 | generation << 12 | round << 8 |
                          voter};
  }
  static constexpr QuorumSequence unpack(SequenceNumber sequence) {
    const std::uint32_t bits = to_number(sequence);
    return {bits >> 15 & 255, bits >> 12 & 7, bits >> 8 & 15, bits & 255};
  }
};

// Returns the name of the probe's target. It is valid while the probe runs.
std::string_view target_name(const DetectorState& detector, const QuorumProbe& probe);

// Returns the node's limit on quorum probe datagrams per second. It grows with the number of hosted
// and observed members.
std::uint32_t quorum_rate_limit(const DetectorState& detector);
// Returns the datagrams that were sent during the last second or are reserved by running probes.
std::uint32_t quorum_rate_in_use(DetectorState& detector, Instant now);

// Sends the rest of probe.round. Returns false if the tx buffers ran out.
bool send_quorum_round(DetectorState& detector, Instant now, QuorumProbe& probe);
// Opens the probe's TCP ping, which ends at `deadline`. Returns false if no stream is available.
bool send_quorum_stream_ping(DetectorState& detector, Instant now, const QuorumProbe& probe,
                             Instant deadline);

}  // namespace starling
