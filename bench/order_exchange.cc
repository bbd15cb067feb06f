#include "bench/order_exchange.h"

#include <algorithm>
#include <cstdio>

#include "io/clock.h"
#include "wire/base/check.h"

namespace starling::bench {

using namespace std::chrono_literals;
using io::MonotonicClock;
using order::ReplyTo;

OrderExchange::OrderExchange(std::unique_ptr<order::Store> store, const Load& load)
    : load_(load),
      journal_(std::move(store), loop_.handle()),
      sequencer_({.recovering = 0s}, journal_, *this, *this, keys_, MonotonicClock::now()) {
  for (std::size_t i = 0; i < load.publishers; ++i) {
    senders_.push_back(std::make_unique<Sender>(*this, i));
  }
}

std::vector<double> OrderExchange::run(Duration time) {
  while (sequencer_.state() != order::Sequencer::State::serving) poll();
  const Instant start = MonotonicClock::now();
  for (const auto& sender : senders_) sender->pause(start);
  ms_.clear();
  while (MonotonicClock::now() < start + time) poll();
  return ms_;
}

void OrderExchange::reply(const ReplyTo& reply_to, Bytes message) {
  answers_.push_back({reply_to.at.port, {message.begin(), message.end()}});
}

void OrderExchange::poll() {
  const Instant now = MonotonicClock::now();
  Instant wake = now + 1ms;
  for (const auto& sender : senders_) {
    if (sequencer_.state() == order::Sequencer::State::serving) sender->publish(now);
    sender->publisher.poll(now);
    if (sender->open < load_.events_each) wake = std::min(wake, sender->next);
  }
  for (; !submissions_.empty(); submissions_.pop_front()) {
    const QueuedMessage& queued = submissions_.front();
    const ReplyTo reply_to{
        .at = {IpAddress::v4(127, 0, 0, 1), static_cast<std::uint16_t>(queued.publisher)},
        .proven = true};
    sequencer_.on_direct_message(now, reply_to, queued.message);
  }
  const Hlc clock{static_cast<std::uint64_t>(now.time_since_epoch() / 1us)};
  sequencer_.poll(now, clock);
  const Duration wait = std::max<Duration>(wake - MonotonicClock::now(), 0ns);
  if (answers_.empty() && loop_.run_once(wait)) sequencer_.poll(now, clock);
  for (; !answers_.empty(); answers_.pop_front()) {
    senders_[answers_.front().publisher]->publisher.on_direct_message(now,
                                                                      answers_.front().message);
  }
}

OrderExchange::Sender::Sender(OrderExchange& all, std::size_t self)
    : exchange(&all), number(self), publisher({.self = "p" + std::to_string(self)}, *this, *this) {}

void OrderExchange::Sender::send(std::string_view, Bytes message) {
  exchange->submissions_.push_back({number, {message.begin(), message.end()}});
}

void OrderExchange::Sender::publish(Instant now) {
  for (; open < exchange->load_.events_each && next <= now; ++open) {
    // The request id holds the time at which the event was due, so a late poll counts as latency.
    const auto taken =
        publisher.publish(now, {.token = static_cast<std::uint64_t>(next.time_since_epoch() / 1ns),
                                .topic = "bench",
                                .name = "event",
                                .payload = as_bytes(exchange->payload_),
                                .hlc = Hlc{++last_hlc},
                                .timeout = 1min});
    CHECK(taken.has_value());
  }
}

void OrderExchange::Sender::pause(Instant now) {
  const double part = std::uniform_real_distribution<>(0, 1)(exchange->rng_);
  next = now + std::chrono::duration_cast<Duration>(part * exchange->load_.pause_max);
}

void OrderExchange::Sender::on_sequenced(std::uint64_t token, const order::StampedEvent&) {
  const Instant now = MonotonicClock::now();
  const Duration took = now.time_since_epoch() - Duration(static_cast<std::int64_t>(token));
  exchange->ms_.push_back(std::chrono::duration<double, std::milli>(took).count());
  ++exchange->sequenced_;
  --open;
  pause(now);
}

void OrderExchange::Sender::on_failure(std::uint64_t, order::Publisher::Failure,
                                       std::string_view why) {
  std::fprintf(stderr, "failed to sequence an event: %.*s\n", static_cast<int>(why.size()),
               why.data());
  --open;
}

}  // namespace starling::bench
