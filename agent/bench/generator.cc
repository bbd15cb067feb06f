#include "agent/bench/generator.h"

#include <sys/timerfd.h>

#include <algorithm>

namespace starling::agent {
namespace {

// Larger payloads bypass the command ring, which they might not fit.
constexpr std::size_t copied_payload_bytes_max = 4'096;

}  // namespace

BenchGenerator::BenchGenerator(EngineRunner& engine, const BenchSchedule& schedule)
    : engine_(engine),
      loop_(engine.loop()),
      schedule_(schedule),
      window_(
          std::clamp<std::uint64_t>(pending_bytes_max / schedule.payload_bytes(), 1, pending_max)),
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
  if (now >= schedule_.deadline()) return stop();
  const std::uint64_t due = schedule_.due_by(now);
  while (sent_ < due && pending() < window_) send_next();
  if (sent_ == schedule_.events()) return stop();
  window_full_ = sent_ < due;
  wake_at(window_full_ ? schedule_.deadline()
                       : std::max(schedule_.due(sent_), now + bench_batch_interval));
}

void BenchGenerator::send_next() {
  schedule_.header(sent_++).write(std::as_writable_bytes(std::span(payload_)));
  commands::UserEvent command{.name = bench_event_name, .starling_only = true, .benchmark = true};
  std::shared_ptr<const std::string> borrowed;
  if (payload_.size() <= copied_payload_bytes_max) {
    command.payload = as_bytes(payload_);
  } else {
    borrowed = std::make_shared<const std::string>(payload_);
    command.borrowed_payload = as_bytes(*borrowed);
  }
  engine_.send(command, [self = shared_from_this(), borrowed](const events::Done& done) {
    ++(done.result == CommandResult::ok ? self->accepted_ : self->refused_);
    if (self->timer_.open() && std::exchange(self->window_full_, false)) self->wake_at(Instant());
  });
}

}  // namespace starling::agent
