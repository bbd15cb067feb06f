// State of the running quorum probes. The logic is in rounds/quorum_probe.h.
//
// Owned by ShardState; single-threaded. At most quorum_probes_max run at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/swim/quorum_rules.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"

namespace starling {

// Why a quorum probe was started.
enum class QuorumReason : std::uint8_t {
  suspicion,          // a SWIM suspicion is about to expire
  missed_heartbeats,  // an observed member has missed heartbeats
  lossy_link,         // missed heartbeats from a member that has recently missed half of its pings
  host_failure,       // a member has failed: checks whether anything still responds at its address
  self_check,         // this node was declared dead again: checks whether peers can reach it
};
// Whether the probe measures loss: it pings every voter in each step and does not stop at the first
// ack.
constexpr bool counts(QuorumReason reason) {
  return reason == QuorumReason::lossy_link || reason == QuorumReason::self_check;
}

struct QuorumProbe {
  bool running = false;
  bool reached = false;  // the target has responded
  QuorumReason reason{};
  std::uint8_t steps = 0;  // total number of steps
  Duration step_length{};
  Slot accused{};
  NameHash target_hash{};     // detects reuse of the row by another member
  Incarnation incarnation{};  // the target's incarnation when the probe started
  Instant suspected{};        // start of the suspicion that the probe checks
  Instant began{};
  std::uint32_t generation = 0;  // distinguishes responses to successive probes in this entry
  std::uint32_t step = 0;
  std::uint32_t asked = 0;    // pings sent in this step, to the target and the voters
  std::uint32_t voters = 0;   // voters known so far
  std::uint32_t missing = 0;  // voters that other shards have yet to supply
  std::uint32_t requests = 0, replies = 0, acks = 0;  // see QuorumTally
  std::array<Voter, voters_max> voter{};
};

class QuorumProbes {
 public:
  static constexpr std::uint32_t quorum_probes_max = 256;
  // Limit on probes for suspicions, so that thousands of suspicions cannot crowd out probes for
  // missed heartbeats.
  static constexpr std::uint32_t suspicions_max = 64;

  // A probe for a suspicion runs for this many steps, which total one probe timeout.
  static constexpr std::uint32_t steps = 8;
  static Duration step(Duration probe_timeout) {
    // The timer wheel has a resolution of 1 ms.
    return std::max<Duration>(probe_timeout / steps, std::chrono::milliseconds(1));
  }

  explicit QuorumProbes(Arena& arena)
      : quorum_probes_(arena.make<QuorumProbe>(quorum_probes_max)) {}
  static std::size_t footprint() {
    Footprint sum;
    sum.make<QuorumProbe>(quorum_probes_max);
    return sum.total();
  }

  QuorumProbe& at(std::uint32_t index) { return quorum_probes_[index]; }

  // Allocates a probe. Returns nullptr if the limit for this reason is reached.
  QuorumProbe* open(QuorumReason reason) {
    if (running_ == quorum_probes_max) return nullptr;
    if (reason == QuorumReason::suspicion && suspicion_probes_ == suspicions_max) return nullptr;
    std::uint32_t index = 0;
    while (quorum_probes_[index].running) ++index;
    generation_ = (generation_ + 1) & generation_mask;
    quorum_probes_[index] = {.running = true, .reason = reason, .generation = generation_};
    ++running_;
    suspicion_probes_ += reason == QuorumReason::suspicion;
    return &quorum_probes_[index];
  }
  void close(QuorumProbe& quorum_probe) {
    quorum_probe.running = false;
    --running_;
    suspicion_probes_ -= quorum_probe.reason == QuorumReason::suspicion;
  }
  std::uint32_t index_of(const QuorumProbe& quorum_probe) const {
    return static_cast<std::uint32_t>(&quorum_probe - quorum_probes_.data());
  }

  // Whether the last suspicions_max probes all confirmed a failure. That indicates that many
  // members have really failed, rather than that this node has a problem.
  bool mass_failure_seen() const { return consecutive_failures_ >= suspicions_max; }
  void record_result(QuorumResult result) {
    consecutive_failures_ =
        result == QuorumResult::gone ? std::min(consecutive_failures_ + 1, suspicions_max) : 0;
  }

  // A quorum probe's pings use sequence numbers that encode the probe index, the responder and the
  // generation. sequence_bit distinguishes them from all other sequence numbers.
  static constexpr std::uint32_t sequence_bit = 1u << 23;
  static constexpr std::uint32_t target_responder = voters_max;
  struct ResponseId {
    std::uint32_t index, responder, generation;
  };
  std::uint32_t sequence(const QuorumProbe& quorum_probe, std::uint32_t responder) const {
    return sequence_bit | index_of(quorum_probe) << 15 | responder << 10 | quorum_probe.generation;
  }
  static bool is_answer(SequenceNumber number) { return (to_number(number) & sequence_bit) != 0; }
  static ResponseId response_id(SequenceNumber number) {
    const std::uint32_t bits = to_number(number);
    return {.index = bits >> 15 & (quorum_probes_max - 1),
            .responder = bits >> 10 & 31,
            .generation = bits & generation_mask};
  }

 private:
  static constexpr std::uint32_t generation_mask = 0x3ff;

  std::span<QuorumProbe> quorum_probes_;
  std::uint32_t running_ = 0;
  std::uint32_t suspicion_probes_ = 0;
  std::uint32_t generation_ = 0;
  std::uint32_t consecutive_failures_ = 0;
};

}  // namespace starling
