#include "agent/bench/generator.h"

#include "tests/agent/bench/bench_node.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(BenchGenerator, BacklogOfSmallOrLargeEventsIsSentInOrder) {
  for (const BenchLoad& load :
       {BenchLoad{0, 20'000, 60'000'000, 64}, BenchLoad{0, 1, 3'000, 400'000}}) {
    // Events that were due in the past are sent at once, and the deadline is far away.
    const std::uint64_t overdue = load.rate * 5;
    BenchNode node("a");
    node.participant.tally().open(1, 5s, std::array<std::uint64_t, 1>{});
    const auto generator = std::make_shared<BenchGenerator>(
        *node.engine, BenchSchedule({.load = load_from_now(load), .run = 1, .offset = 5s}));
    ASSERT_TRUE(node.run_until([&] { return generator->accepted() >= overdue; }));
    generator->stop();
    ASSERT_TRUE(node.run_until([&] {
      return !generator->sending() &&
             node.participant.tally().report().received == generator->accepted();
    }));
    EXPECT_EQ(generator->refused(), 0U);
    EXPECT_EQ(node.participant.tally().report().reordered, 0U);
  }
}

TEST(BenchGenerator, SendsNothingAfterDeadline) {
  EngineFixture node("a");
  const auto generator = std::make_shared<BenchGenerator>(
      *node.engine, BenchSchedule({.load = load_from_now({0, 10, 10, 64}), .offset = 2s}));
  ASSERT_TRUE(node.run_until([&] { return !generator->sending(); }));
  EXPECT_EQ(generator->accepted(), 0U);
}

}  // namespace
}  // namespace starling::agent
