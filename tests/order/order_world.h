// A model for testing HoldbackQueue and Stamper: members that publish ordered events over lossy,
// delaying gossip, and a checker of the delivery order.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <queue>
#include <random>
#include <set>

#include "order/holdback_queue.h"
#include "order/stamper.h"

namespace starling::order {

struct Weather {
  double slow = 0.05;                // share of events repaired after 1 to 2 s
  double lost = 0;                   // share of events that never reach a member
  double fast_ms = 300;              // maximum delay of the other events
  std::int64_t skew_us = 3'000'000;  // maximum clock skew
};

class OrderWorld {
 public:
  struct Sent {
    std::string topic, sender;
    Order order{};
    Hlc hlc{}, before{};
    Instant at{};
    std::set<std::size_t> seen;  // causal: the topic's events that the sender had delivered
    std::vector<std::byte> raw;
  };

  class Member : public HoldbackQueue::Reader {
   public:
    Member(OrderWorld& world, std::string called, std::int64_t clock_skew,
           const HoldbackLimits& limits)
        : world_(world),
          name(std::move(called)),
          skew(clock_skew),
          holdback(limits, *this),
          stamper(name, static_cast<std::uint16_t>(skew & 0xffff)) {}

    void on_event(const OrderedEvent& event) override { world_.on_event(*this, event); }
    void on_gap(const Gap& gap) override {
      ++gaps;
      gap_topics.insert(std::string(gap.topic));
    }

   private:
    OrderWorld& world_;

   public:
    std::string name;
    std::int64_t skew;
    HoldbackQueue holdback;
    Stamper stamper;
    Instant joined{};
    std::vector<std::size_t> delivered;  // event numbers, in order
    std::set<std::size_t> has;
    std::set<std::size_t> never;  // lost in transit
    std::set<std::string> gap_topics;
    std::uint64_t gaps = 0;
  };

  OrderWorld(std::uint64_t seed, const Weather& weather, const HoldbackLimits& limits = {})
      : weather_(weather), limits_(limits), dice_(seed) {}

  std::size_t add_member() {
    const std::string name = "m" + std::to_string(members_.size());
    const auto skew = weather_.skew_us == 0 ? 0 : between(-weather_.skew_us, weather_.skew_us);
    members_.push_back(std::make_unique<Member>(*this, name, skew, limits_));
    members_.back()->joined = now_;
    members_.back()->holdback.joined(clock_of(*members_.back()));
    return members_.size() - 1;
  }
  Member& member(std::size_t index) { return *members_[index]; }
  std::size_t members() const { return members_.size(); }
  const std::vector<Sent>& sent() const { return sent_; }
  Instant now() const { return now_; }

  void publish(std::size_t from, Order order, const std::string& topic) {
    Member& sender = *members_[from];
    const auto stamp = sender.stamper.stamp(order, topic, clock_of(sender), sender.holdback);
    if (!stamp) return;
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer out(buffer);
    encode_stamp(*stamp, out);
    Sent event{.topic = topic,
               .sender = sender.name,
               .order = order,
               .hlc = stamp->hlc,
               .before = stamp->before,
               .at = now_,
               .seen = {},
               .raw = {out.written().begin(), out.written().end()}};
    if (order == Order::causal) {
      for (const std::size_t seen : sender.delivered) {
        if (sent_[seen].topic == topic && sent_[seen].order == order) event.seen.insert(seen);
      }
    }
    sent_.push_back(std::move(event));
    const std::size_t number = sent_.size() - 1;
    for (std::size_t to = 0; to < members_.size(); ++to) {
      if (to == from) {
        arrive(to, number);
        continue;
      }
      if (chance(weather_.lost)) {
        members_[to]->never.insert(number);
        continue;
      }
      const double ms =
          chance(weather_.slow) ? 1'000 + 1'000 * share() : 1 + weather_.fast_ms * share();
      under_way_.push(
          {now_ + std::chrono::microseconds(static_cast<std::int64_t>(ms * 1'000)), to, number});
    }
  }

  // Advances the simulation by `length`.
  void run(Duration length) {
    const Instant end = now_ + length;
    while (true) {
      Instant next = under_way_.empty() ? Instant::max() : under_way_.top().at;
      for (const auto& member : members_) next = std::min(next, member->holdback.next_due());
      if (next > end) break;
      now_ = std::max(now_, next);
      while (!under_way_.empty() && under_way_.top().at <= now_) {
        const Arrival arrival = under_way_.top();
        under_way_.pop();
        arrive(arrival.to, arrival.event);
      }
      for (const auto& member : members_) {
        member->holdback.poll(now_, clock_of(*member));
        EXPECT_LE(member->holdback.held_bytes(), limits_.held_bytes_max);
      }
    }
    now_ = end;
  }

  // Replays all events in random order.
  void play_back() {
    for (std::size_t to = 0; to < members_.size(); ++to) {
      std::vector<std::size_t> numbers(sent_.size());
      std::iota(numbers.begin(), numbers.end(), std::size_t{0});
      std::ranges::shuffle(numbers, dice_);
      for (const std::size_t number : numbers) arrive(to, number);
    }
  }

  double share() { return std::uniform_real_distribution<>(0, 1)(dice_); }
  bool chance(double odds) { return share() < odds; }
  std::int64_t between(std::int64_t low, std::int64_t high) {
    return std::uniform_int_distribution<std::int64_t>(low, high)(dice_);
  }

 private:
  struct Arrival {
    Instant at;
    std::size_t to, event;
    bool operator<(const Arrival& other) const { return at > other.at; }
  };

  Hlc clock_of(const Member& member) const {
    const auto us = std::chrono::duration_cast<std::chrono::microseconds>(now_.time_since_epoch());
    return Hlc{static_cast<std::uint64_t>(1'700'000'000'000'000 + us.count() + member.skew)};
  }

  void arrive(std::size_t to, std::size_t number) {
    const Sent& event = sent_[number];
    Member& member = *members_[to];
    const auto stamp = decode_stamp(event.raw);
    ASSERT_TRUE(stamp);
    member.holdback.take(
        now_, clock_of(member),
        {.raw_stamp = event.raw, .stamp = *stamp, .name = "e", .payload = as_bytes(event.topic)});
  }

  // Checks a delivery against the model's own records.
  void on_event(Member& member, const OrderedEvent& event) {
    std::size_t number = 0;
    while (sent_[number].hlc != event.stamp.hlc || sent_[number].sender != event.stamp.sender) {
      ASSERT_LT(++number, sent_.size()) << "this event was never sent";
    }
    const Sent& sent = sent_[number];
    EXPECT_EQ(as_text(event.payload), sent.topic);
    EXPECT_TRUE(member.has.insert(number).second) << "delivered twice";
    const auto must_come_first = [&](std::size_t other) {
      if (sent_[other].at < member.joined || member.has.contains(other)) return;
      EXPECT_TRUE(member.gap_topics.contains(sent.topic))
          << member.name << " got " << number << " before " << other << " without a gap";
    };
    if (sent.order != Order::time && sent.before != Hlc{}) {
      for (std::size_t other = 0; other < sent_.size(); ++other) {
        if (sent_[other].sender == sent.sender && sent_[other].order == sent.order &&
            sent_[other].topic == sent.topic && sent_[other].hlc <= sent.before) {
          must_come_first(other);
        }
      }
    }
    for (const std::size_t other : sent.seen) must_come_first(other);
    if (sent.order == Order::time && !event.late) {
      for (const std::size_t other : member.delivered) {
        if (sent_[other].order != Order::time || sent_[other].topic != sent.topic) continue;
        EXPECT_LT(std::pair(sent_[other].hlc, sent_[other].sender),
                  std::pair(sent.hlc, sent.sender));
      }
    }
    member.delivered.push_back(number);
  }

  Weather weather_;
  HoldbackLimits limits_;
  std::mt19937_64 dice_;
  Instant now_ = Instant{} + std::chrono::seconds(100);
  std::vector<std::unique_ptr<Member>> members_;
  std::vector<Sent> sent_;
  std::priority_queue<Arrival> under_way_;
};

}  // namespace starling::order
