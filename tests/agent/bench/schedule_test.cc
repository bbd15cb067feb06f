#include "agent/bench/schedule.h"

#include <gtest/gtest.h>

#include "agent/bench/clock_offset.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

const BenchLoad load_of_100{
    .start_ns = 7'000'000'000, .rate = 1'000, .events = 100, .payload_bytes = 64};

TEST(BenchSchedule, SendersTakeTurnsAndTogetherSendEveryEvent) {
  std::uint64_t events = 0;
  for (std::uint16_t sender = 0; sender < 3; ++sender) {
    const BenchSchedule schedule({.load = load_of_100, .sender = sender, .senders = 3});
    EXPECT_EQ(schedule.due(2), Instant(7006ms + sender * 1ms));
    EXPECT_EQ(schedule.due_by(schedule.due(0) - 1ns), 0U);
    EXPECT_EQ(schedule.due_by(schedule.due(2)), 3U);
    EXPECT_EQ(schedule.due_by(schedule.deadline()), schedule.events());
    events += schedule.events();
  }
  EXPECT_EQ(events, 100U);
}

TEST(BenchSchedule, HeaderUsesCoordinatorClockAndMarksLastTenth) {
  const BenchSchedule schedule({.load = load_of_100, .run = 9, .offset = 5s});
  EXPECT_EQ(schedule.due(99), Instant(2099ms));
  std::array<std::byte, BenchHeader::bytes> payload{};
  schedule.header(99).write(payload);
  const auto header = BenchHeader::read(payload);
  ASSERT_TRUE(header);
  EXPECT_EQ(header->run, 9U);
  EXPECT_EQ(header->sequence, 99U);
  EXPECT_EQ(header->due_ns, 7'099'000'000U);
  EXPECT_TRUE(header->tail);
  EXPECT_FALSE(schedule.header(88).tail);
  EXPECT_FALSE(BenchHeader::read(Bytes(payload).subspan(1)));
}

TEST(BenchLoad, ValuesBeyondBoundsAreRejectedAndLargestLoadDoesNotOverflow) {
  const BenchLoad largest{
      .rate = bench_rate_max, .events = bench_rate_max * 3'600, .payload_bytes = 24};
  EXPECT_FALSE(validate(largest));
  EXPECT_EQ(duration_of(largest), 1h);
  for (const BenchLoad& load :
       {BenchLoad{0, 0, 1, 64}, BenchLoad{0, bench_rate_max + 1, 1, 64}, BenchLoad{0, 1, 0, 64},
        BenchLoad{0, 1, 3'601, 64}, BenchLoad{0, 1, 1, 23},
        BenchLoad{0, 1, 1, bench_payload_bytes_max + 1}, BenchLoad{-1, 1, 1, 64},
        BenchLoad{0, 1, 1, 64, "auto"}, BenchLoad{0, 1, 1, 64, "x"},
        BenchLoad{0, 1, 1, 64, "", "x"}, BenchLoad{0, 1, 1, 64, "hops", "fifo"}}) {
    EXPECT_TRUE(validate(load));
  }
}

TEST(ClockOffset, SlowExchangeDoesNotWorsenEstimate) {
  ClockOffset clock;
  clock.add({.sent = Instant(10ms), .remote = Instant(1h + 11ms), .received = Instant(12ms)});
  clock.add({.sent = Instant(20ms), .remote = Instant(1h + 90ms), .received = Instant(95ms)});
  EXPECT_EQ(clock.offset(), 1h);
  EXPECT_EQ(clock.uncertainty(), 1ms);
}

TEST(ClockOffset, SharedClockHasNoOffsetDespiteAsymmetricDelay) {
  ClockOffset clock;
  clock.add({.sent = Instant(10ms), .remote = Instant(13ms), .received = Instant(14ms)});
  EXPECT_EQ(clock.offset(), 0ms);
  EXPECT_EQ(clock.uncertainty(), 3ms);
}

}  // namespace
}  // namespace starling::agent
