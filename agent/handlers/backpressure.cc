#include "agent/handlers/backpressure.h"

#include <algorithm>
#include <utility>

namespace starling::agent {
namespace {

// A stall is measured in checks, not in time, so that a pause of the agent itself is not held
// against a client. The event loop serves the sockets between two checks.
constexpr unsigned checks_per_stall = 5;
constexpr Duration consumer_debt_max = std::chrono::seconds(1);

}  // namespace

Backpressure::Consumer::~Consumer() {
  report_missed();
  if (!listed_) return;
  owner_.settle_debts();
  std::erase(owner_.consumers_, this);
  owner_.apply();
}

void Backpressure::Consumer::update(std::size_t buffered) {
  owner_.settle_debts();
  if (!std::exchange(listed_, true)) owner_.consumers_.push_back(this);
  pauses_ = buffered >= full_bytes;
  idle_checks_ = 0;
  owner_.apply();
}

bool Backpressure::Consumer::sent(std::size_t buffered) {
  idle_checks_ = 0;
  large_bytes_ = std::min(large_bytes_, buffered);
  if (buffered > full_bytes / 2) return false;
  if (pauses_) update(buffered);
  report_missed();
  return std::exchange(dropping_, false);
}

void Backpressure::Consumer::report_missed() {
  if (unreported_ == 0) return;
  owner_.log_.refused("stream-gap")
      .warn("agent: Slow client missed user events: client={} count={}", name_,
            std::exchange(unreported_, 0));
}

void Backpressure::settle_debts() {
  const Instant now = EventLoop::now();
  const Duration elapsed = now - std::exchange(settled_at_, now);
  const bool others_wait = std::ranges::any_of(
      consumers_, [](const Consumer* consumer) { return !consumer->pauses_ && !consumer->slow_; });
  for (Consumer* const consumer : consumers_) {
    const Duration change = consumer->pauses_ && others_wait ? elapsed / 2 : -elapsed / 2;
    consumer->debt_ = std::max(Duration::zero(), consumer->debt_ + change);
  }
}

void Backpressure::apply() {
  const bool paused = std::ranges::any_of(consumers_, &Consumer::pauses_);
  if (std::exchange(paused_, paused) != paused) pause_(paused);
  if (timer_ != 0 || !(paused || std::ranges::any_of(consumers_, &Consumer::slow_))) return;
  timer_ = loop_.after(stall_time / checks_per_stall, [this] { check(); });
}

void Backpressure::check() {
  timer_ = 0;
  settle_debts();
  for (Consumer* const consumer : consumers_) {
    if (consumer->slow_) consumer->slow_ = settled_at_ < consumer->slow_until_;
    if (!consumer->pauses_) continue;
    const bool stalled = ++consumer->idle_checks_ > checks_per_stall;
    if (!stalled && consumer->debt_ <= consumer_debt_max) continue;
    consumer->pauses_ = false;
    consumer->slow_ = true;
    consumer->slow_until_ = settled_at_ + slow_time;
    log_.refused("stream-slow")
        .warn(
            "agent: Slow client no longer delays user events and may miss some: client={} "
            "reason={}",
            consumer->name_, stalled ? "stalled" : "slower-than-others");
  }
  apply();
}

}  // namespace starling::agent
