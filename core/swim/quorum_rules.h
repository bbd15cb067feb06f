// The decision rules of a quorum probe.
//
// A node that gets no acks from a member cannot know which of the two is at fault. It therefore
// pings voters and asks them to ping the member. If the node is overloaded or isolated, too few
// voters respond in time and the result is inconclusive. These functions are pure;
// core/rounds/quorum_probe.h sends the pings, counts the acks and keeps the time.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/api/detection.h"
#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::uint32_t voters_max = 16;

struct QuorumTally {
  std::uint32_t voters = 0;  // voters asked
  std::uint32_t there = 0;   // voters that count as responsive; see Voter
  bool reached = false;      // the target acked, directly or through a voter
  // Totals for a quorum probe that counts acks instead of ending at the first one: requests sent to
  // voters, acks from the voters themselves, and acks relayed from the target.
  std::uint32_t requests = 0, replies = 0, acks = 0;
};

// Returns the number of voters that must respond. Requiring 12 of 16 keeps the minority side of a
// partition from reaching a quorum. With fewer voters, all peers take part, and half of them
// suffice.
constexpr std::uint32_t quorum(std::uint32_t voters) {
  return voters < voters_max ? (voters + 1) / 2 : 12;
}

constexpr QuorumResult quorum_verdict(const QuorumTally& seen) {
  if (seen.reached) return QuorumResult::alive;
  // A two-member cluster has no voters, so the missing acks alone decide.
  return seen.there >= quorum(seen.voters) ? QuorumResult::gone : QuorumResult::inconclusive;
}

// Returns the result of a quorum probe that counts acks. replies / requests estimates the success
// rate of one round trip. An indirect ping needs two round trips, so its expected success rate is
// the square of that. The target is lossy if acks / requests is below a third of the expected rate.
constexpr QuorumResult counted_quorum_verdict(const QuorumTally& seen) {
  if (seen.voters == 0 || seen.there < quorum(seen.voters)) return QuorumResult::inconclusive;
  if (seen.acks == 0) return QuorumResult::gone;
  const bool seldom = 3 * seen.acks * seen.requests < seen.replies * seen.replies;
  return seldom ? QuorumResult::gone : QuorumResult::alive;
}

// For flap damping, where a member has voters ping it. Returns true if at least a quarter of the
// requests were acked, so that the member is reachable enough to refute.
constexpr bool is_reached(const QuorumTally& seen) {
  return 4 * seen.acks >= seen.requests;
}

// A voter in a quorum probe. It counts as responsive once two of its acks have arrived with a delay
// of at least `apart` between them. That delay leaves time for the target's ack to arrive too. Two
// acks that are read from the receive queue together therefore do not suffice.
class Voter {
 public:
  Voter() = default;
  explicit Voter(const Endpoint& at) : at_(at) {}

  const Endpoint& at() const { return at_; }
  bool there() const { return state_ == State::there; }
  // The time of the first ack. Valid only for a responsive voter.
  Instant first_answer() const { return first_; }
  void answered(Instant now, Duration apart) {
    if (state_ == State::silent) {
      first_ = now;
      state_ = State::acked_once;
    } else if (now - first_ >= apart) {
      state_ = State::there;
    }
  }

 private:
  enum class State : std::uint8_t { silent, acked_once, there };
  Endpoint at_;
  Instant first_{};
  State state_ = State::silent;
};

}  // namespace starling
