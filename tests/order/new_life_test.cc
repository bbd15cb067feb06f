// A restarted sender begins a new chain, so events of its previous run that are in flight are still
// delivered. The order checker treats each run as a separate sequence.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "core/base/rng.h"
#include "order/stamper.h"
#include "sim/order_checker.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

constexpr Instant begin{1h};
constexpr std::string_view sender = "a";

Hlc clock_at(Instant now) {
  return Hlc{static_cast<std::uint64_t>((now - Instant{}) / 1us)};
}

// A payload is "RUN.INDEX".
std::string run_of(std::string_view payload) {
  return "life " + std::string(payload.substr(0, 1));
}

class RunReader final : public HoldbackQueue::Reader {
 public:
  RunReader(std::string name, sim::OrderChecker& checker)
      : name_(std::move(name)), checker_(&checker) {
    holdback.joined(clock_at(begin));
    checker_->running_since(name_, 0);
  }
  void on_event(const OrderedEvent& event) override {
    checker_->ordered({.member = name_,
                       .topic = run_of(as_text(event.payload)),
                       .id = to_number(event.stamp.hlc),
                       .sender = std::string(event.stamp.sender),
                       .payload = std::string(as_text(event.payload))});
  }
  void on_gap(const Gap&) override { ADD_FAILURE() << "no event is lost"; }

  HoldbackQueue holdback{{}, *this};

 private:
  std::string name_;
  sim::OrderChecker* checker_;
};

struct Sent {
  std::vector<std::byte> stamp;
  std::string payload;
};
struct Arrival {
  Instant at;
  std::size_t reader = 0, event = 0;
  auto operator<=>(const Arrival&) const = default;
};

// Returns the checker's violations for a sender that restarts between events. With `keeps_chain`,
// the sender continues its old chain, knowing only its first id.
std::vector<std::string> violations(std::uint64_t seed, bool keeps_chain) {
  Rng rng(seed);
  sim::OrderChecker checker;
  std::vector<std::unique_ptr<RunReader>> readers;
  for (const char* const name : {"b", "c", "d"}) {
    readers.push_back(std::make_unique<RunReader>(name, checker));
  }
  RunReader itself("a", checker);
  std::optional<Stamper> stamper;
  std::vector<Sent> sent;
  std::vector<Arrival> arrivals;
  Instant now = begin;
  Hlc first{};
  for (int run = 1; run <= 3; ++run) {
    stamper.emplace(std::string(sender), static_cast<std::uint16_t>(rng.below(65'536)));
    for (int number = 0; number < 10; ++number) {
      now += 1ms * (1 + rng.below(50));
      auto stamp = stamper->stamp(Order::fifo, "web", clock_at(now), itself.holdback);
      EXPECT_TRUE(stamp);
      if (first == Hlc{}) first = stamp->hlc;
      if (keeps_chain) {
        stamp->first = first;
        if (stamp->before == Hlc{} && stamp->hlc != first) stamp->before = first;
      }
      std::array<std::byte, stamp_bytes_max> buffer;
      Writer out(buffer);
      encode_stamp(*stamp, out);
      const std::string payload = std::to_string(run) + "." + std::to_string(number);
      const auto at = static_cast<std::uint64_t>((now - begin) / 1us);
      checker.published({.member = std::string(sender),
                         .topic = run_of(payload),
                         .payload = payload,
                         .begin_us = at,
                         .end_us = at,
                         .id = to_number(stamp->hlc)});
      for (std::size_t reader = 0; reader < readers.size(); ++reader) {
        arrivals.push_back({now + 1ms * rng.below(400), reader, sent.size()});
      }
      arrivals.push_back({now, readers.size(), sent.size()});
      sent.push_back({{out.written().begin(), out.written().end()}, payload});
    }
  }
  std::ranges::sort(arrivals);
  for (const Arrival& arrival : arrivals) {
    const Sent& event = sent[arrival.event];
    HoldbackQueue& holdback =
        arrival.reader < readers.size() ? readers[arrival.reader]->holdback : itself.holdback;
    const auto stamp = decode_stamp(event.stamp);
    EXPECT_TRUE(stamp);
    holdback.take(arrival.at, clock_at(arrival.at),
                  {.raw_stamp = event.stamp,
                   .stamp = *stamp,
                   .name = "e",
                   .payload = as_bytes(event.payload)});
  }
  return checker.broken();
}

TEST(SenderRestart, NewChainDeliversEventsOfPreviousRun) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    EXPECT_EQ(violations(seed, false), std::vector<std::string>()) << "seed " << seed;
  }
}

TEST(SenderRestart, ReusingOldChainLosesEvents) {
  int noticed = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed)
    noticed += violations(seed, true).empty() ? 0 : 1;
  EXPECT_GT(noticed, 15);
}

}  // namespace
}  // namespace starling::order
