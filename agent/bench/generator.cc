#include "agent/bench/generator.h"

#include <sys/timerfd.h>

#include <algorithm>

namespace starling::agent {

BenchGenerator::BenchGenerator(EngineRunner& engine, const BenchSchedule& schedule)
    : engine_(engine),
      loop_(engine.loop()),
      schedule_(schedule),
      payload_(random_payload(schedule.payload_bytes())),
      timer_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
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
  const std::shared_ptr<EventSender> self = shared_from_this();
  const commands::UserEvent event{
      .name = bench_event_name, .payload = as_bytes(payload_), .benchmark = true};
  const std::uint64_t due = schedule_.due_by(now);
  for (; sent_ < due; ++sent_) {
    schedule_.header(sent_).write(std::as_writable_bytes(std::span(payload_)));
    if (!engine_.commands().user_events().submit(event, self)) break;
  }
  engine_.commands().flush();
  if (sent_ == schedule_.events()) return stop();
  // If the queue is full, on_space() continues before the deadline.
  wake_at(sent_ < due ? schedule_.deadline()
                      : std::max(schedule_.due(sent_), now + bench_batch_interval));
}

}  // namespace starling::agent
