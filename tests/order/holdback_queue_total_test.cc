// The hold-back queue in total order and under clock skew.
#include "order/holdback_queue.h"

#include <gtest/gtest.h>

#include "order/messages.h"

#include "tests/order/order_world.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

class Reading : public testing::Test, public HoldbackQueue::Reader {
 protected:
  void on_event(const OrderedEvent& event) override {
    delivered.push_back((event.late ? "late " : "") + text(to_number(event.stamp.hlc)));
  }
  void on_gap(const Gap& gap) override {
    delivered.push_back("gap " + std::to_string(to_number(gap.after)) + "-" +
                        std::to_string(to_number(gap.before)));
  }
  static std::string text(std::uint64_t hlc) { return std::to_string(hlc); }
  void send(const Stamp& what, HoldbackQueue& to) {
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer out(buffer);
    encode_stamp(what, out);
    const auto stamp = decode_stamp(out.written());
    to.take(now, clock, {.raw_stamp = out.written(), .stamp = *stamp, .name = "charge"});
  }
  void take(std::uint64_t hlc, std::uint64_t before, std::uint64_t submitted, HoldbackQueue& to) {
    send({.order = Order::total,
          .topic = "bill",
          .sender = "a",
          .hlc = Hlc{hlc},
          .before = Hlc{before},
          .submitted = Hlc{submitted}},
         to);
  }
  void take(std::uint64_t hlc, std::uint64_t before) { take(hlc, before, hlc, holdback); }
  // Receives an event from `sender` in timestamp order.
  void take_by_time(std::uint64_t hlc, std::string_view sender = "a") {
    send({.order = Order::time,
          .topic = "t",
          .sender = sender,
          .hlc = Hlc{hlc},
          .before = Hlc{hlc - 1},
          .first = Hlc{1}},
         holdback);
  }
  void pass(Duration time) {
    now += time;
    clock = Hlc{to_number(clock) + static_cast<std::uint64_t>(time / 1us)};
    holdback.poll(now, clock);
  }
  using Delivered = std::vector<std::string>;

  Instant now = Instant{} + 1s;
  Hlc clock{10'000'000'000};
  Delivered delivered;
  HoldbackQueue holdback{HoldbackLimits{}, *this};
};

TEST_F(Reading, TotalOrderWaitsForTheSequencer) {
  holdback.resume("bill", Hlc{10});
  holdback.ends("bill", Hlc{10});
  take(30, 20);
  take(40, 30);
  pass(1h);
  EXPECT_EQ(delivered, Delivered{});
  ASSERT_EQ(holdback.missing().size(), 1u);
  EXPECT_EQ(holdback.missing()[0].topic, "bill");
  EXPECT_EQ(holdback.missing()[0].after, Hlc{10});
  EXPECT_EQ(holdback.topics().at(0).waits_for, "events of the sequencer before 30");
  EXPECT_EQ(holdback.heads(), (std::vector<std::pair<std::string, Hlc>>{{"bill", Hlc{40}}}));
  take(20, 10);
  EXPECT_EQ(delivered, (Delivered{"20", "30", "40"}));
  EXPECT_TRUE(holdback.missing().empty());
  take(20, 10);
  EXPECT_EQ(delivered.size(), 3u);
  EXPECT_EQ(holdback.positions(), (std::vector<std::pair<std::string, Hlc>>{{"bill", Hlc{40}}}));
}

// Only a fetch reveals the events that were sent while the member was down.
TEST_F(Reading, FetchesTopicHeadAfterRestart) {
  holdback.resume("bill", Hlc{10});
  ASSERT_EQ(holdback.missing().size(), 1u);
  holdback.ends("bill", Hlc{10});
  EXPECT_TRUE(holdback.missing().empty());
  holdback.ends("bill", Hlc{20});
  EXPECT_EQ(holdback.missing().size(), 1u);
  take(20, 10);
  EXPECT_TRUE(holdback.missing().empty());
  holdback.ends("other", Hlc{20});
}

TEST_F(Reading, SkipContinuesWithGap) {
  holdback.resume("bill", Hlc{10});
  take(30, 20);
  EXPECT_TRUE(holdback.has("bill", Hlc{10}) && holdback.has("bill", Hlc{30}));
  EXPECT_FALSE(holdback.has("bill", Hlc{20}) || holdback.has("other", Hlc{1}));
  holdback.skip("bill");
  EXPECT_EQ(delivered, (Delivered{"gap 10-30", "30"}));
  holdback.skip("bill");
  holdback.skip("other");
  EXPECT_EQ(delivered.size(), 2u);
}

TEST_F(Reading, ReportsGapsForEventsTheSequencerEvicted) {
  holdback.resume("bill", Hlc{10});
  take(30, 20);
  take(40, 30);
  take(70, 60);
  holdback.lost("bill", Hlc{10});
  EXPECT_TRUE(delivered.empty());
  holdback.lost("bill", Hlc{50});
  EXPECT_EQ(delivered, (Delivered{"gap 10-30", "30", "40", "gap 40-51"}));
  holdback.lost("bill", Hlc{60});
  EXPECT_EQ(delivered.back(), "70");
  holdback.lost("other", Hlc{50});
}

TEST_F(Reading, FallbackEventSequencedLaterIsDeliveredOnce) {
  holdback.joined(clock);
  send({.order = Order::fifo, .topic = "bill", .sender = "a", .hlc = Hlc{7}, .first = Hlc{7}},
       holdback);
  take(50, 0, 7, holdback);
  take(60, 50);
  EXPECT_EQ(delivered, (Delivered{"7", "60"}));
}

// Earlier events are not delivered, although the sequencer retains them.
TEST_F(Reading, NewMemberStartsAtCurrentPosition) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  take(start, start - 60'000'000);
  take(start + 1, start);
  take(start - 60'000'000, start - 70'000'000);
  EXPECT_EQ(delivered, (Delivered{text(start), text(start + 1)}));
  // Events sequenced since joining are expected.
  HoldbackQueue later{HoldbackLimits{}, *this};
  later.joined(Hlc{25});
  EXPECT_TRUE(later.missing().empty());
}

// The local clock may be ahead of the sequencer's, and events may be reordered.
TEST_F(Reading, NewMemberReordersItsFirstEvents) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock) - 5'000'000;
  take(start + 2, start + 1);
  take(start + 1, start - 60'000'000);
  EXPECT_EQ(delivered, (Delivered{text(start + 1), text(start + 2)}));
  EXPECT_TRUE(holdback.missing().empty()) << "otherwise past events would be fetched";
}
TEST_F(Reading, PredecessorFromBeforeJoiningDelaysOnlyBriefly) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock) - 5'000'000;
  take(start + 2, start + 1);
  EXPECT_TRUE(delivered.empty());
  pass(4s);
  EXPECT_EQ(delivered, (Delivered{std::to_string(start + 2)}));
  take(start + 3, start + 2);
  EXPECT_EQ(delivered.size(), 2u);
}

TEST_F(Reading, FastClockDoesNotBreakTimestampOrder) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  take_by_time(start + 3'600'000'000);
  pass(2s);
  take_by_time(to_number(clock) + 2);
  take_by_time(to_number(clock) + 1);
  pass(2s);
  EXPECT_EQ(delivered,
            (Delivered{std::to_string(start + 3'600'000'000), std::to_string(start + 2'000'001),
                       std::to_string(start + 2'000'002)}));
}

// One of the first events was in flight when the member joined, and the sequencer has it.
class FirstEvents : public Reading, public testing::WithParamInterface<bool> {};

TEST_P(FirstEvents, HoleBetweenThemIsFetched) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock) - 100'000;
  const bool swapped = GetParam();
  if (swapped) take(start + 3, start + 2);
  take(start + 1, start);
  if (!swapped) take(start + 3, start + 2);
  pass(4s);
  EXPECT_EQ(delivered, (Delivered{text(start + 1)}));
  EXPECT_EQ(holdback.missing().size(), 1u);
  take(start + 2, start + 1);
  EXPECT_EQ(delivered, (Delivered{text(start + 1), text(start + 2), text(start + 3)}));
}
INSTANTIATE_TEST_SUITE_P(Swapped, FirstEvents, testing::Bool());

TEST_F(Reading, NewMemberFetchesLostFirstEvent) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  pass(2s);
  const std::uint64_t lost = to_number(clock);
  pass(100ms);
  const std::uint64_t next = to_number(clock);
  take(next, lost);
  pass(4s);
  EXPECT_EQ(delivered, Delivered{});
  ASSERT_EQ(holdback.missing().size(), 1u);
  EXPECT_GE(holdback.missing()[0].after, Hlc{start}) << "no events from before joining";
  EXPECT_LT(holdback.missing()[0].after, Hlc{lost});
  take(lost, start - 60'000'000);
  EXPECT_EQ(delivered, (Delivered{text(lost), text(next)}));
}

// The local clock and the remote clock differ by an hour.
class WrongClocks : public Reading, public testing::WithParamInterface<std::int64_t> {
 protected:
  void SetUp() override {
    holdback.joined(clock);
    pass(1s);
    there = to_number(clock) + static_cast<std::uint64_t>(GetParam() * 3'600'000'000);
  }
  void take_from_sender(std::uint64_t hlc, std::uint64_t before) {
    send({.order = Order::fifo,
          .topic = "web",
          .sender = "a",
          .hlc = Hlc{hlc},
          .before = Hlc{before},
          .first = Hlc{there - 600'000'000}},
         holdback);
  }
  std::uint64_t there = 0;  // the remote clock
};

TEST_P(WrongClocks, NewMemberReceivesNoPastEvents) {
  take(there, there - 300'000'000);
  EXPECT_EQ(delivered, (Delivered{text(there)}));
  EXPECT_TRUE(holdback.missing().empty());
}
TEST_P(WrongClocks, CauseNoGap) {
  take_from_sender(there, there - 300'000'000);
  EXPECT_EQ(delivered, (Delivered{text(there)}));
  pass(1min);
  EXPECT_EQ(delivered.size(), 1u);
}
TEST_P(WrongClocks, FirstEventsAreStillReordered) {
  const Delivered both{text(there + 1), text(there + 2)};
  take(there + 2, there + 1);
  take(there + 1, there - 300'000'000);
  EXPECT_EQ(delivered, both);
  EXPECT_TRUE(holdback.missing().empty());
  delivered.clear();
  take_from_sender(there + 2, there + 1);
  take_from_sender(there + 1, there - 300'000'000);
  EXPECT_EQ(delivered, both);
}
INSTANTIATE_TEST_SUITE_P(Hours, WrongClocks, testing::Values(-1, 1));

// The local clock is an hour behind at the join and is then corrected.
TEST_F(Reading, ClockStepAfterJoinFetchesNoPastEvents) {
  const std::uint64_t right = to_number(clock) + 3'600'000'000;
  holdback.joined(clock);
  pass(1s);
  clock = Hlc{right};
  pass(1s);
  const std::uint64_t there = to_number(clock);
  take(there, there - 300'000'000);
  EXPECT_EQ(delivered, (Delivered{text(there)}));
  EXPECT_TRUE(holdback.missing().empty());
}

// That sender's events are delivered immediately, and other events keep their order.
TEST_F(Reading, SenderClockSetBackYieldsLateEvents) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  take_by_time(start, "a");
  take_by_time(start + 1, "b");
  pass(2s);
  take_by_time(start - 3'600'000'000, "b");
  EXPECT_EQ(delivered,
            (Delivered{text(start), text(start + 1), "late " + text(start - 3'600'000'000)}));
  take_by_time(start + 3, "a");
  take_by_time(start + 2, "a");
  pass(2s);
  EXPECT_EQ(delivered.size(), 5u);
  EXPECT_EQ(delivered[3], text(start + 2));
  EXPECT_EQ(delivered[4], text(start + 3));
}

// A recorded event is replayed after thousands of others.
TEST_F(Reading, OldDuplicateIsNotDeliveredAsLate) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    take_by_time(start + i);
    if (i % 1'000 == 999) pass(2s);
  }
  ASSERT_EQ(delivered.size(), 20'000u);
  take_by_time(start);
  take_by_time(start + 19'990);
  pass(2s);
  EXPECT_EQ(delivered.size(), 20'000u) << delivered.back();
}

// A holder of the gossip key can claim that events are lost, but cannot silence a topic.
TEST_F(Reading, FalseLossReportEndsWithNextEvent) {
  holdback.joined(clock);
  const std::uint64_t start = to_number(clock);
  holdback.resume("bill", Hlc{start});
  pass(1s);
  holdback.lost("bill", Hlc{start + 3'600'000'000});
  holdback.ends("bill", Hlc{start + 3'600'000'000});
  EXPECT_EQ(delivered.size(), 1u) << "a gap";
  EXPECT_EQ(holdback.positions().at(0).second, Hlc{start})
      << "otherwise it would survive a restart";
  const std::uint64_t next = to_number(clock);
  take(next, start);
  EXPECT_EQ(delivered.back(), text(next));
  take(next + 1, next);
  EXPECT_EQ(delivered.back(), text(next + 1));
}

// The newest events are dropped and fetched again later.
TEST_F(Reading, TotalOrderStaysWithinHeldBytesLimit) {
  constexpr std::size_t held_bytes_max = 1'500;
  HoldbackQueue small{{.held_bytes_max = held_bytes_max}, *this};
  small.resume("bill", Hlc{10});
  small.ends("bill", Hlc{10});
  for (std::uint64_t hlc = 30; hlc <= 300; hlc += 10) {
    take(hlc, hlc - 10, hlc, small);
    EXPECT_LE(small.held_bytes(), held_bytes_max);
  }
  EXPECT_EQ(delivered, Delivered{});
  take(20, 10, 20, small);
  EXPECT_GT(delivered.size(), 2u) << "the oldest events were kept";
  EXPECT_LT(delivered.size(), 10u);
  while (!small.missing().empty()) {
    const std::uint64_t after = to_number(small.missing()[0].after);
    ASSERT_LT(after, 300u);
    take(after + 10, after, after + 10, small);
  }
  Delivered all;
  for (std::uint64_t hlc = 20; hlc <= 300; hlc += 10) all.push_back(text(hlc));
  EXPECT_EQ(delivered, all);
}

TEST_F(Reading, EvictedTopicIsRemovedAfterItsLastTimedEvent) {
  HoldbackQueue small{{.chains_max = 4}, *this};
  small.joined(clock);
  for (std::uint64_t i = 0; i < 100; ++i) {
    const std::string topic = "t" + std::to_string(i);
    const Hlc hlc{to_number(clock) + i};
    send({.order = Order::time, .topic = topic, .sender = "a", .hlc = hlc, .first = hlc}, small);
  }
  small.poll(now + 2s, clock);
  EXPECT_EQ(delivered.size(), 100u);
  EXPECT_LE(small.topics().size(), 4u);
}

TEST_P(WrongClocks, DoNotAffectStartOfReportedTopic) {
  pass(60s);
  const Hlc joined{there}, last{there + 30'000'000}, there_now{there + 60'000'000};
  holdback.joined(Hlc{to_number(clock) - 60'000'000});
  holdback.hint_head("bill", last);
  ASSERT_EQ(holdback.missing().size(), 1u);
  EXPECT_EQ(holdback.missing()[0].after, clock_request_hlc);
  holdback.begins(now, clock, "bill", there_now, last);
  ASSERT_EQ(holdback.missing().size(), 1u);
  EXPECT_EQ(holdback.missing()[0].after, joined);
  EXPECT_TRUE(holdback.heads().empty()) << "a new sequencer would mistake it for an event id";
  take(to_number(last), 0);
  EXPECT_EQ(delivered, Delivered{text(to_number(last))});
  holdback.hint_head("bill", last);
  EXPECT_TRUE(holdback.missing().empty());
  holdback.hint_head("bill", there_now);
  EXPECT_EQ(holdback.missing().size(), 1u);
}

// The clock is set an hour ahead, and the responding sequencer was deposed before the last event.
TEST_F(Reading, ClockStepFetchesNoPastEventsOfReportedTopic) {
  holdback.joined(clock);
  pass(1s);
  now += 1s;
  clock = Hlc{to_number(clock) + 3'600'000'000};
  const Hlc last{to_number(clock) - 300'000'000};
  holdback.hint_head("bill", last);
  holdback.begins(now, clock, "bill", clock, Hlc{5});
  ASSERT_EQ(holdback.missing().size(), 1u);
  EXPECT_EQ(holdback.missing()[0].after, last);
}

TEST_F(Reading, UnknownReportedTopicsAreBounded) {
  holdback.joined(clock);
  holdback.hint_head("bill", clock);
  holdback.begins(now, clock, "bill", clock, Hlc{});
  holdback.begins(now, clock, "unasked", clock, clock);
  EXPECT_TRUE(holdback.missing().empty());
  EXPECT_TRUE(holdback.topics().empty());
  for (int i = 0; i < 1'000; ++i) holdback.hint_head("made up " + std::to_string(i), clock);
  holdback.hint_head("bill", clock);
  EXPECT_LE(holdback.missing().size(), 256u);
  EXPECT_EQ(holdback.missing().at(0).topic, "bill");
  holdback.skip("bill");
  EXPECT_NE(holdback.missing().at(0).topic, "bill");
}

// The stamp of a sender's first causal event.
Stamp causal_by(std::string_view sender, Hlc hlc, std::vector<Dependency> seen = {}) {
  Stamp stamp{.order = Order::causal, .topic = "t", .sender = sender, .hlc = hlc, .first = hlc};
  std::ranges::sort(seen, {}, &Dependency::chain);
  for (const Dependency& one : seen) stamp.named[stamp.named_count++] = one;
  return stamp;
}

// An event from a fast clock cannot be named, so it must not cover its own dependencies.
TEST_F(Reading, FastClockDoesNotBreakCausalOrderOfOthers) {
  const Stamp request = causal_by("a", clock);
  send(request, holdback);
  send(causal_by("fast", Hlc{to_number(clock) + 2 * hlc_lead_max},
                 {{chain_of(request), request.hlc}}),
       holdback);
  ASSERT_EQ(delivered.size(), 2u);
  EXPECT_TRUE(std::ranges::any_of(holdback.frontier("t", clock), [&](const Dependency& seen) {
    return seen.chain == chain_of(request);
  }));
}

TEST_F(Reading, AnyCertainlyMissingDependencyWaitsGapTime) {
  holdback.joined(clock);
  const Hlc early{to_number(clock) + 1};  // with clock skew, possibly before the join
  pass(60s);
  const Hlc late{to_number(clock) - 1};
  send(causal_by("a", clock, {{ChainId{1}, early}, {ChainId{2}, late}}), holdback);
  pass(HoldbackLimits{}.settle_time);
  EXPECT_TRUE(delivered.empty());
  pass(HoldbackLimits{}.gap_time);
  ASSERT_EQ(delivered.size(), 2u);
  EXPECT_TRUE(delivered[0].starts_with("gap"));
}

}  // namespace
}  // namespace starling::order
