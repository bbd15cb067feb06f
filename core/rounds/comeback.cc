#include "core/rounds/comeback.h"

#include <algorithm>

#include "core/members/alive.h"
#include "core/node/broadcast.h"
#include "core/node/urgent.h"
#include "core/rounds/jury.h"

namespace starling {

namespace {

constexpr Duration first_pause = std::chrono::seconds(1);
// Pauses double so often. With longer ones a member whose network is well again stays away in vain.
constexpr std::uint32_t doublings_max = 2;
// After so many juries in vain, a minute in all, we say that we are there, come what may.
constexpr std::uint32_t most_in_vain = 14;
constexpr std::uint8_t steps = 5;
constexpr Duration step_least = std::chrono::milliseconds(5);
constexpr Duration step_most = std::chrono::milliseconds(100);
// Until a round trip has been measured.
constexpr Duration step_unmeasured = std::chrono::milliseconds(125);

// A question goes through another member, so that two round trips must end before the jury does.
Duration step_length(const Node& node, const Hosted& self) {
  Duration longest{};
  for (std::uint32_t place = 0; place < node.watched.end(); ++place) {
    const Watched& row = node.watched.at(place);
    if (row.used) longest = std::max(longest, row.round_trip);
  }
  if (longest == Duration::zero()) return step_unmeasured;
  const DetectTime time = detect_time(node, self.slot);
  const Duration within = time ? time.within : DetectTime::most;
  return std::max(longest, std::clamp(within / 16, step_least, step_most));
}

void say_no(Node& node, Instant now, Hosted& self) {
  node.comeback.waits = false;
  node.comeback.refuted = now;
  refute(node, now, self, node.comeback.accused);
  make_urgent(node, now, refutation_subject(node, self));
}

void ask_later(Node& node, Instant now) {
  const std::uint32_t doublings = std::min(node.comeback.in_vain++, doublings_max);
  node.wheel.arm(timer(FixedTimer::comeback), now + first_pause * (1 << doublings));
}

// Our first member, if it may still say something; otherwise all is over.
Hosted* speaker(Node& node) {
  Hosted& self = node.hosted.at(0);
  if (self.used && self.slot != no_slot && self.leave == LeaveStage::none) return &self;
  node.comeback = {};
  return nullptr;
}

}  // namespace

void comeback_due(Node& node, Instant now) {
  if (!node.comeback.asks) return;
  const Hosted* const self = speaker(node);
  if (self == nullptr) return;
  const bool called = call_jury(node, now,
                                {.accused = self->slot,
                                 .charge = Charge::ourselves,
                                 .step_length = step_length(node, *self),
                                 .steps = steps});
  if (!called) node.wheel.arm(timer(FixedTimer::comeback), now + first_pause);
}

void comeback_unjudged(Node& node, Instant now) {
  Comeback& comeback = node.comeback;
  if (comeback.waits && comeback.in_vain++ >= most_in_vain) {
    return comeback_judged(node, now, {.jurors = 1, .questions = 1});
  }
  comeback_due(node, now);
}

void comeback_judged(Node& node, Instant now, const Evidence& seen) {
  Comeback& comeback = node.comeback;
  if (!comeback.asks) return;
  Hosted* const self = speaker(node);
  if (self == nullptr) return;
  // Nobody to ask: whoever accuses us is the only other one.
  comeback.weak = seen.jurors > 0 && !is_reached(seen);
  if (comeback.weak && comeback.waits && comeback.in_vain < most_in_vain) {
    return ask_later(node, now);
  }
  comeback.asks = false;
  if (comeback.waits) say_no(node, now, *self);
}

}  // namespace starling
