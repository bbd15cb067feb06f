// Juries: the memory of those that sit now. What they do is in rounds/jury.h.
//
// Owned by a Node; one thread. Bound: juries_max sit at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/swim/jury.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"

namespace starling {

// What a jury is about.
enum class Charge : std::uint8_t {
  suspicion,  // SWIM's, which is about to end
  silence,    // somebody whom we watch does not answer
  weakness,   // the same, and he has not answered half of what he was asked lately
  place,      // somebody there has failed: does anybody at all answer at his address?
  ourselves,  // we were called dead again: does anybody reach us?
};
// Answers are counted to the end, and all are asked each time.
constexpr bool counts(Charge charge) {
  return charge == Charge::weakness || charge == Charge::ourselves;
}

struct Jury {
  bool sits = false;
  bool reached = false;  // the accused has answered
  Charge charge{};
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
  std::uint32_t jurors = 0;   // known
  std::uint32_t missing = 0;  // still to be named by other lanes
  std::uint32_t questions = 0, replies = 0, answers = 0;  // see Evidence
  std::array<Juror, jurors_max> juror{};
};

class Juries {
 public:
  static constexpr std::uint32_t juries_max = 256;
  // Of them, those about suspicions: where thousands are suspected, silence is still looked into.
  static constexpr std::uint32_t suspicions_max = 64;

  // A jury about a suspicion sits for so many steps, a probe time-out in all.
  static constexpr std::uint32_t steps = 8;
  static Duration step(Duration probe_timeout) {
    // The wheel knows milliseconds.
    return std::max<Duration>(probe_timeout / steps, std::chrono::milliseconds(1));
  }

  explicit Juries(Arena& arena) : juries_(arena.make<Jury>(juries_max)) {}
  static std::size_t footprint() {
    Footprint sum;
    sum.make<Jury>(juries_max);
    return sum.total();
  }

  Jury& at(std::uint32_t place) { return juries_[place]; }

  // A free one; nullptr when all that may be about this sit.
  Jury* open(Charge charge) {
    if (sitting_ == juries_max) return nullptr;
    if (charge == Charge::suspicion && about_suspicions_ == suspicions_max) return nullptr;
    std::uint32_t place = 0;
    while (juries_[place].sits) ++place;
    generation_ = (generation_ + 1) & generation_mask;
    juries_[place] = {.sits = true, .charge = charge, .generation = generation_};
    ++sitting_;
    about_suspicions_ += charge == Charge::suspicion;
    return &juries_[place];
  }
  void close(Jury& jury) {
    jury.sits = false;
    --sitting_;
    about_suspicions_ -= jury.charge == Charge::suspicion;
  }
  std::uint32_t place_of(const Jury& jury) const {
    return static_cast<std::uint32_t>(&jury - juries_.data());
  }

  // True when as many as can sit at a time have all found their suspects gone, one after the other:
  // then many members are, and it is not us who have the trouble.
  bool agree() const { return gone_in_a_row_ >= suspicions_max; }
  void note(Finding finding) {
    gone_in_a_row_ = finding == Finding::gone ? std::min(gone_in_a_row_ + 1, suspicions_max) : 0;
  }

  // What an answer carries: whose it is, and to which jury. Other sequence numbers lack this bit.
  static constexpr std::uint32_t sequence_bit = 1u << 23;
  static constexpr std::uint32_t the_accused = jurors_max;
  struct Answer {
    std::uint32_t place, who, generation;
  };
  std::uint32_t sequence(const Jury& jury, std::uint32_t who) const {
    return sequence_bit | place_of(jury) << 15 | who << 10 | jury.generation;
  }
  static bool is_answer(SequenceNumber number) { return (to_number(number) & sequence_bit) != 0; }
  static Answer answer(SequenceNumber number) {
    const std::uint32_t bits = to_number(number);
    return {.place = bits >> 15 & (juries_max - 1),
            .who = bits >> 10 & 31,
            .generation = bits & generation_mask};
  }

 private:
  static constexpr std::uint32_t generation_mask = 0x3ff;

  std::span<Jury> juries_;
  std::uint32_t sitting_ = 0;
  std::uint32_t about_suspicions_ = 0;
  std::uint32_t generation_ = 0;
  std::uint32_t gone_in_a_row_ = 0;
};

}  // namespace starling
