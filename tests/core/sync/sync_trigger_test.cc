#include "core/sync/sync_trigger.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

constexpr SyncTrigger::Options lan_trigger{.probe_interval = std::chrono::seconds(1),
                                           .push_pull_interval = std::chrono::seconds(30)};

// Passes one ack per second. Returns the seconds at which a comparison started.
template <class RootsAt>
std::vector<std::uint64_t> triggered_at(std::uint64_t seconds, RootsAt roots_at,
                                        const SyncTrigger::Options& options = lan_trigger) {
  SyncTrigger trigger(options);
  std::vector<std::uint64_t> times;
  for (std::uint64_t at = 0; at < seconds; ++at) {
    if (trigger.on_ack(Instant(std::chrono::seconds(at)), roots_at(at))) times.push_back(at);
  }
  return times;
}

TEST(SyncTrigger, EqualDigestsStartNoComparison) {
  const auto equal = [](std::uint64_t at) { return SyncTrigger::Roots{{at, 8}, {at, 8}}; };
  EXPECT_TRUE(triggered_at(100, equal).empty());
}

TEST(SyncTrigger, PermanentDifferenceTriggersAtOnceAndBacksOff) {
  const auto differing = [](std::uint64_t) { return SyncTrigger::Roots{{1, 7}, {2, 8}}; };
  EXPECT_EQ(triggered_at(1'000, differing),
            (std::vector<std::uint64_t>{0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512}));
  EXPECT_TRUE(triggered_at(100, differing, {.probe_interval = std::chrono::seconds(1)}).empty())
      << "anti-entropy is disabled";
}

TEST(SyncTrigger, ChurnInSmallClusterIsLimitedToThePeriodicRate) {
  const auto churn = [](std::uint64_t at) { return SyncTrigger::Roots{{at, 8}, {at + 1, 8}}; };
  EXPECT_EQ(triggered_at(3'000, churn).size(), SyncTrigger::burst + 99);
  SyncTrigger::Options sharded = lan_trigger;
  sharded.shards = 4;
  EXPECT_EQ(triggered_at(3'000, churn, sharded).size(), SyncTrigger::burst / 4 + 24);
}

TEST(SyncTrigger, LargeClusterTriggersOnlyForMemberThatStaysBehind) {
  constexpr std::uint32_t n = 1'000'000;
  const auto churn = [](std::uint64_t at) { return SyncTrigger::Roots{{at / 10, n}, {9'999, n}}; };
  EXPECT_TRUE(triggered_at(3'000, churn).empty());
  const auto others_behind = [](std::uint64_t at) {
    return SyncTrigger::Roots{{0, n}, {at % 10, n}};
  };
  EXPECT_TRUE(triggered_at(3'000, others_behind).empty());
  const auto behind = [](std::uint64_t) { return SyncTrigger::Roots{{1, n}, {2, n}}; };
  EXPECT_EQ(triggered_at(30, behind), std::vector<std::uint64_t>{20});
}

TEST(SyncTrigger, MemberThatLacksManyRowsComparesAlthoughGossipKeepsAddingSome) {
  const auto trickle = [](std::uint64_t at) {
    return SyncTrigger::Roots{{at, 500'000 + static_cast<std::uint32_t>(at)}, {0, 750'000}};
  };
  EXPECT_EQ(triggered_at(3, trickle), (std::vector<std::uint64_t>{0, 1, 2}));
  EXPECT_EQ(triggered_at(3'000, trickle).size(), SyncTrigger::burst + 99);
  const auto full = [](std::uint64_t) { return SyncTrigger::Roots{{1, 1'000}, {2, 750'000}}; };
  EXPECT_EQ(triggered_at(1'000, full).size(), 11U);
}

}  // namespace
}  // namespace starling
