// Juries: the memory of those that sit now. What they do is in rounds/quorum_probe.h.
//
// Owned by a Node; one thread. Bound: quorum_probes_max sit at a time.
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

// What a jury is about.
enum class QuorumReason : std::uint8_t {
  suspicion,  // SWIM's, which is about to end
  silence,    // somebody whom we watch does not answer
  weakness,   // the same, and he has not answered half of what he was asked lately
  place,      // somebody there has failed: does anybody at all answer at his address?
  ourselves,  // we were called dead again: does anybody reach us?
};
// Answers are counted to the end, and all are asked each time.
constexpr bool counts(QuorumReason charge) {
  return charge == QuorumReason::weakness || charge == QuorumReason::ourselves;
}

struct QuorumProbe {
  bool sits = false;
  bool reached = false;  // the accused has answered
  QuorumReason charge{};
  std::uint8_t steps = 0;  // it sits for so many
  Duration step_length{};
  Slot accused{};
  NameHash accused_hash{};    // the row may be taken by another name meanwhile
  Incarnation incarnation{};  // the accused's, when the jury was called
  Instant suspected{};        // when the suspicion began that it is about
  Instant began{};
  std::uint32_t generation = 0;  // tells the answers to one jury from those to the next
  std::uint32_t step = 0;
  std::uint32_t asked = 0;    // of the accused and the jurors, in this step
  std::uint32_t voters = 0;   // known
  std::uint32_t missing = 0;  // still to be named by other shards
  std::uint32_t questions = 0, replies = 0, answers = 0;  // see Evidence
  std::array<Voter, voters_max> voter{};
};

class QuorumProbes {
 public:
  static constexpr std::uint32_t quorum_probes_max = 256;
  // Of them, those about suspicions: where thousands are suspected, silence is still looked into.
  static constexpr std::uint32_t suspicions_max = 64;

  // A jury about a suspicion sits for so many steps, a probe time-out in all.
  static constexpr std::uint32_t steps = 8;
  static Duration step(Duration probe_timeout) {
    // The wheel knows milliseconds.
    return std::max<Duration>(probe_timeout / steps, std::chrono::milliseconds(1));
  }

  explicit QuorumProbes(Arena& arena)
      : quorum_probes_(arena.make<QuorumProbe>(quorum_probes_max)) {}
  static std::size_t footprint() {
    Footprint sum;
    sum.make<QuorumProbe>(quorum_probes_max);
    return sum.total();
  }

  QuorumProbe& at(std::uint32_t place) { return quorum_probes_[place]; }

  // A free one; nullptr when all that may be about this sit.
  QuorumProbe* open(QuorumReason charge) {
    if (sitting_ == quorum_probes_max) return nullptr;
    if (charge == QuorumReason::suspicion && about_suspicions_ == suspicions_max) return nullptr;
    std::uint32_t place = 0;
    while (quorum_probes_[place].sits) ++place;
    generation_ = (generation_ + 1) & generation_mask;
    quorum_probes_[place] = {.sits = true, .charge = charge, .generation = generation_};
    ++sitting_;
    about_suspicions_ += charge == QuorumReason::suspicion;
    return &quorum_probes_[place];
  }
  void close(QuorumProbe& quorum_probe) {
    quorum_probe.sits = false;
    --sitting_;
    about_suspicions_ -= quorum_probe.charge == QuorumReason::suspicion;
  }
  std::uint32_t place_of(const QuorumProbe& quorum_probe) const {
    return static_cast<std::uint32_t>(&quorum_probe - quorum_probes_.data());
  }

  // True when as many as can sit at a time have all found their suspects gone, one after the other:
  // then many members are, and it is not us who have the trouble.
  bool agree() const { return gone_in_a_row_ >= suspicions_max; }
  void note(QuorumResult finding) {
    gone_in_a_row_ =
        finding == QuorumResult::gone ? std::min(gone_in_a_row_ + 1, suspicions_max) : 0;
  }

  // What an answer carries: whose it is, and to which jury. Other sequence numbers lack this bit.
  static constexpr std::uint32_t sequence_bit = 1u << 23;
  static constexpr std::uint32_t the_accused = voters_max;
  struct Answer {
    std::uint32_t place, who, generation;
  };
  std::uint32_t sequence(const QuorumProbe& quorum_probe, std::uint32_t who) const {
    return sequence_bit | place_of(quorum_probe) << 15 | who << 10 | quorum_probe.generation;
  }
  static bool is_answer(SequenceNumber number) { return (to_number(number) & sequence_bit) != 0; }
  static Answer answer(SequenceNumber number) {
    const std::uint32_t bits = to_number(number);
    return {.place = bits >> 15 & (quorum_probes_max - 1),
            .who = bits >> 10 & 31,
            .generation = bits & generation_mask};
  }

 private:
  static constexpr std::uint32_t generation_mask = 0x3ff;

  std::span<QuorumProbe> quorum_probes_;
  std::uint32_t sitting_ = 0;
  std::uint32_t about_suspicions_ = 0;
  std::uint32_t generation_ = 0;
  std::uint32_t gone_in_a_row_ = 0;
};

}  // namespace starling
