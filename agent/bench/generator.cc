#include "agent/bench/generator.h"

#include <sys/timerfd.h>

#include <algorithm>

#include "agent/config/event_rules.h"
#include "agent/handlers/event.h"

namespace starling::agent {

BenchGenerator::BenchGenerator(EngineRunner& engine, const BenchSchedule& schedule,
                               order::Ordering* ordering)
    : engine_(engine),
      ordering_(ordering),
      loop_(engine.loop()),
      schedule_(schedule),
      payload_(random_payload(schedule.payload_bytes())),
      timer_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  if (ordering_ == nullptr && !schedule.load().order.empty()) timer_.close();
  if (!timer_.open()) {
    sent_ = refused_ = schedule_.events();
    return;
  }
  loop_.watch(timer_.descriptor(), POLLIN, [this](short) { send_due(); });
  wake_at(schedule_.due(0));
}

void BenchGenerator::stop() {
  if (timer_.open()) loop_.forget(timer_.descriptor());
  timer_.close();
}

// Setting the timer also clears its readiness.
void BenchGenerator::wake_at(Instant due) {
  // A time of zero would disarm the timer.
  const std::int64_t ns = std::max<std::int64_t>(due.time_since_epoch().count(), 1);
  const itimerspec time{.it_value = {.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000}};
  timerfd_settime(timer_.descriptor(), TFD_TIMER_ABSTIME, &time, nullptr);
}

void BenchGenerator::send_due() {
  const Instant now = EventLoop::now();
  if (!timer_.open() || now >= schedule_.deadline()) return stop();
  const std::uint64_t due = schedule_.due_by(now);
  const std::uint64_t end = std::min(due, accepted_ + refused_ + schedule_.pending_max());
  schedule_.load().order.empty() ? submit(end) : publish(end);
  if (sent_ == schedule_.events()) return stop();
  // Only the event queue calls on_space(), so the other bounds are polled.
  wake_at(sent_ < due ? now + std::chrono::milliseconds(1)
                      : std::max(schedule_.due(sent_), now + bench_batch_interval));
}

void BenchGenerator::submit(std::uint64_t end) {
  const std::shared_ptr<EventSender> self = shared_from_this();
  const std::string& rule = schedule_.load().gossip;
  const commands::UserEvent event{.name = schedule_.event_name(),
                                  .payload = as_bytes(payload_),
                                  .gossip = rule.empty() ? StopRule{} : *parse_gossip(rule),
                                  .benchmark = true};
  for (; sent_ < end && !awaits_space_; ++sent_) {
    schedule_.header(sent_).write(std::as_writable_bytes(std::span(payload_)));
    awaits_space_ = !engine_.commands().user_events().submit(event, self);
    if (awaits_space_) break;
  }
  engine_.commands().flush();
}

void BenchGenerator::publish(std::uint64_t end) {
  const order::Now now = order_now();
  const order::Publication event{.order = *parse_order(schedule_.load().order),
                                 .topic = schedule_.event_name(),
                                 .name = schedule_.event_name(),
                                 .payload = as_bytes(payload_),
                                 .starling_only = true};
  for (; sent_ < end && ordering_->has_space(); ++sent_) {
    schedule_.header(sent_).write(std::as_writable_bytes(std::span(payload_)));
    if (!ordering_->publish(now, event, shared_from_this(), sent_)) ++refused_;
  }
}

}  // namespace starling::agent
