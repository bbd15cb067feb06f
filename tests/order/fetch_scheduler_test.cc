#include "order/fetch_scheduler.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

using namespace std::chrono_literals;

TEST(FetchScheduler, RetriesWithExponentialBackoff) {
  FetchScheduler scheduler;
  const std::vector<HoldbackQueue::Missing> missing{{.topic = "bill", .after = Hlc{7}}};
  std::vector<Duration> asked;
  for (Duration at = 0s; at < 15s; at += 100ms) {
    scheduler.poll(Instant{at}, missing,
                   [&](const HoldbackQueue::Missing& lack, std::uint32_t attempt) {
                     EXPECT_EQ(lack.after, Hlc{7});
                     EXPECT_EQ(attempt, asked.size());
                     asked.push_back(at);
                   });
  }
  EXPECT_EQ(asked,
            (std::vector<Duration>{100ms, 300ms, 700ms, 1500ms, 3100ms, 6100ms, 9100ms, 12100ms}));
  EXPECT_EQ(scheduler.next_due(), Instant{15100ms});
  // More events exist, so the next request follows shortly.
  scheduler.answered(Instant{15s}, {.topic = "bill", .until = Hlc{8}, .last = Hlc{9}});
  EXPECT_EQ(scheduler.next_due(), Instant{15005ms});
  scheduler.poll(Instant{15s}, {},
                 [](const HoldbackQueue::Missing&, std::uint32_t) { ADD_FAILURE(); });
  EXPECT_FALSE(scheduler.is_open("bill"));
  EXPECT_EQ(scheduler.next_due(), Instant::max());
}

TEST(FetchScheduler, MultipartResponseTriggersOneRequestToSameSequencer) {
  FetchScheduler scheduler;
  std::vector<HoldbackQueue::Missing> missing{{.topic = "bill", .after = Hlc{100}}};
  std::vector<std::uint32_t> attempts;
  Instant now{};
  const auto pass = [&](Duration time) {
    for (const Instant end = now + time; now < end;) {
      scheduler.poll(now += 100us, missing,
                     [&](const HoldbackQueue::Missing&, std::uint32_t attempt) {
                       attempts.push_back(attempt);
                     });
    }
  };
  const auto answer = [&] {
    for (std::uint64_t until = 101; until <= 116; ++until) {
      missing[0].after = std::max(missing[0].after, Hlc{until});
      scheduler.answered(now, {.topic = "bill", .until = Hlc{until}, .last = Hlc{999}});
      pass(100us);
    }
    pass(20ms);
  };
  pass(750ms);  // only the third sequencer responds
  answer();
  EXPECT_EQ(attempts, (std::vector<std::uint32_t>{0, 1, 2, 2}));
  answer();
  EXPECT_EQ(attempts.size(), 4u) << "duplicate messages trigger no request";
  pass(200ms);
  EXPECT_EQ(attempts.back(), 3u) << "the sequencer has stopped responding";
}

TEST(FetchScheduler, LaterPartDoesNotDeclareEarlierPartsLost) {
  const std::vector<HoldbackQueue::Missing> missing{{.topic = "bill", .after = Hlc{7}}};
  const auto lost_until = [&](std::string_view topic, std::uint64_t after) {
    return FetchScheduler::lost_until({.topic = topic, .after = Hlc{after}, .until = Hlc{20}},
                                      missing);
  };
  EXPECT_EQ(lost_until("bill", 7), Hlc{20});
  EXPECT_EQ(lost_until("bill", 8), Hlc{});
  EXPECT_EQ(lost_until("web", 7), Hlc{});
}

TEST(FetchScheduler, RetriesUnusableResponsesForThirtySeconds) {
  std::array<std::byte, direct_message_bytes_max> buffer, stamp_buffer;
  Writer out(buffer), stamp(stamp_buffer);
  encode_stamp(
      {.order = Order::total, .topic = "bill", .sender = "a", .hlc = Hlc{8}, .submitted = Hlc{7}},
      stamp);
  begin_events({.topic = "bill", .until = Hlc{8}, .last = Hlc{8}}, out);
  put(StampedEvent{.name = "charge", .stamp = stamp.written()}, out);
  const auto answer = std::get<Events>(*decode_order_message(out.written()));
  FetchScheduler scheduler;
  scheduler.poll(Instant{}, {{.topic = "bill"}},
                 [](const HoldbackQueue::Missing&, std::uint32_t) {});
  const auto counts = [&](Duration at, bool arrived, Hlc lost_until = Hlc{8}) {
    return scheduler.counts(Instant{at}, answer, lost_until,
                            [&](std::string_view, Hlc) { return arrived; });
  };
  EXPECT_FALSE(counts(100s, false));
  EXPECT_TRUE(counts(110s, true));
  EXPECT_FALSE(counts(120s, false));
  EXPECT_FALSE(counts(121s, true, Hlc{})) << "a later part whose events gossip has delivered";
  EXPECT_FALSE(counts(149s, false));
  EXPECT_TRUE(counts(150s, false));
  scheduler.answered(Instant{150s}, {.topic = "bill", .until = Hlc{8}, .last = Hlc{9}});
  EXPECT_TRUE(counts(150s, false)) << "the timeout does not restart for each part";
}

}  // namespace
}  // namespace starling::order
