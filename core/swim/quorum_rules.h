// Jury: whether a member is gone, as others see it.
//
// One node that hears nothing of another cannot know which of the two has the trouble. So it asks
// others: "are you there, and do you reach it?" Whoever is overloaded or cut off finds that nobody
// answers in time, and knows that it has nothing to say about anybody. Pure; the caller asks,
// counts and keeps the time (core/rounds/quorum_probe.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::uint32_t voters_max = 16;

struct QuorumTally {
  std::uint32_t voters = 0;  // asked
  std::uint32_t there = 0;   // of them, those that answered for themselves, see Juror
  bool reached = false;      // the accused has answered, us or through a juror
  // A jury that counts does not end with the first answer. Questions put to all jurors together;
  // how many they answered for themselves; how many answers of the accused they brought.
  std::uint32_t questions = 0, replies = 0, answers = 0;
};

enum class QuorumResult : std::uint8_t {
  alive,
  gone,
  unclear,  // too few are there: perhaps it is us who are cut off
  lossy,    // it answers, but far less often than its jurors
};

constexpr std::string_view to_text(QuorumResult finding) {
  switch (finding) {
    case QuorumResult::alive:
      return "alive";
    case QuorumResult::gone:
      return "gone";
    case QuorumResult::unclear:
      return "unclear";
    case QuorumResult::lossy:
      return "half there";
  }
  return "";
}

// Twelve of sixteen: who is cut off with the smaller part of a cluster finds no jury. In a cluster
// of up to 17 everybody else sits on it, and half of them will do.
constexpr std::uint32_t quorum(std::uint32_t voters) {
  return voters < voters_max ? (voters + 1) / 2 : 12;
}

constexpr QuorumResult judge(const QuorumTally& seen) {
  if (seen.reached) return QuorumResult::alive;
  // Of two members neither can ask anybody: silence decides.
  return seen.there >= quorum(seen.voters) ? QuorumResult::gone : QuorumResult::unclear;
}

// The same when answers were counted. An answer of a juror shows what a question and its answer
// suffer on their way; two such ways are the accused's. Less than a third of what that leads to
// expect is his own trouble.
constexpr QuorumResult weigh(const QuorumTally& seen) {
  if (seen.voters == 0 || seen.there < quorum(seen.voters)) return QuorumResult::unclear;
  if (seen.answers == 0) return QuorumResult::gone;
  const bool seldom = 3 * seen.answers * seen.questions < seen.replies * seen.replies;
  return seldom ? QuorumResult::lossy : QuorumResult::alive;
}

// Whether a member that asks about itself is reached well enough to come back.
constexpr bool is_reached(const QuorumTally& seen) {
  return 4 * seen.answers >= seen.questions;
}

// A member that is asked, and whether it is there: it must answer twice, at least `apart` between
// the answers. In that time the answer of the accused would have come, too. Two answers that had
// waited together until we read them prove nothing.
class Voter {
 public:
  Voter() = default;
  explicit Voter(const Endpoint& at) : at_(at) {}

  const Endpoint& at() const { return at_; }
  bool there() const { return state_ == State::there; }
  // When it answered first. Only for one who is there.
  Instant first_answer() const { return first_; }
  void answered(Instant now, Duration apart) {
    if (state_ == State::silent) {
      first_ = now;
      state_ = State::heard;
    } else if (now - first_ >= apart) {
      state_ = State::there;
    }
  }

 private:
  enum class State : std::uint8_t { silent, heard, there };
  Endpoint at_;
  Instant first_{};
  State state_ = State::silent;
};

}  // namespace starling
