#include "core/swim/suspicion.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"
#include "core/swim/scaling.h"
#include "tests/support/alloc_counter.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

constexpr Instant suspected_at = Instant{} + 100s;
constexpr Slot member{3};
constexpr SuspicionTiming lan{.min = 4s, .max = 24s, .confirmations_needed = 2};

struct SuspicionFixture {
  explicit SuspicionFixture(std::uint32_t members_max)
      : block(Suspicions::footprint(members_max)), suspicions(block.arena(), members_max) {}
  test::ArenaBlock block;
  Suspicions suspicions;
};

TEST(Suspicion, EachNewAccuserShortensTimeout) {
  SuspicionFixture f(8);
  Suspicions& s = f.suspicions;
  EXPECT_FALSE(s.running(member));
  EXPECT_EQ(s.start(member, suspected_at, lan, NameHash{1}), suspected_at + 24s);
  EXPECT_EQ(s.ends(member), suspected_at + 24s);
  EXPECT_TRUE(s.running(member));
  EXPECT_EQ(s.started(member), suspected_at);
  EXPECT_EQ(s.confirmations(member), 0u);

  EXPECT_FALSE(s.confirm(member, suspected_at + 1s, NameHash{1}));  // the original accuser
  EXPECT_EQ(s.confirm(member, suspected_at + 1s, NameHash{2}), suspected_at + 11'381ms);
  EXPECT_EQ(s.ends(member), suspected_at + 11'381ms);
  EXPECT_FALSE(s.confirm(member, suspected_at + 2s, NameHash{2}));
  EXPECT_EQ(s.confirm(member, suspected_at + 2s, NameHash{3}), suspected_at + 4s);
  EXPECT_FALSE(
      s.confirm(member, suspected_at + 2s, NameHash{4}));  // no more confirmations are needed
  EXPECT_EQ(s.confirmations(member), 2u);
  EXPECT_EQ(s.confirmations_needed(member), 2u);
  EXPECT_EQ(s.ends(member), suspected_at + 4s);
  const auto accusers = s.accusers(member);
  EXPECT_EQ(std::vector(accusers.begin(), accusers.end()),
            (std::vector{NameHash{1}, NameHash{2}, NameHash{3}}));
}

TEST(Suspicion, LateConfirmationExpiresSuspicionImmediately) {
  SuspicionFixture f(8);
  f.suspicions.start(member, suspected_at, lan, NameHash{1});
  EXPECT_EQ(f.suspicions.confirm(member, suspected_at + 20s, NameHash{2}), suspected_at + 20s);
}

TEST(Suspicion, UsesMinimumTimeoutWhenNoConfirmationsAreNeeded) {
  SuspicionFixture f(8);
  EXPECT_EQ(f.suspicions.start(member, suspected_at, {.min = 4s, .max = 24s}, NameHash{1}),
            suspected_at + 4s);
  EXPECT_FALSE(f.suspicions.confirm(member, suspected_at, NameHash{2}));
  EXPECT_EQ(f.suspicions.ends(member), suspected_at + 4s);
}

TEST(Suspicion, DeadlinesMatchFormula) {
  for (std::uint32_t needed = 1; needed <= Suspicions::confirmers_max; ++needed) {
    SuspicionFixture f(8);
    const SuspicionTiming timing{.min = 3s, .max = 18s, .confirmations_needed = needed};
    f.suspicions.start(member, suspected_at, timing, NameHash{0});
    for (std::uint32_t confirmed = 1; confirmed <= needed; ++confirmed) {
      const Duration timeout = suspicion_remaining(
          {.confirmations = confirmed, .confirmations_needed = needed, .min = 3s, .max = 18s});
      EXPECT_EQ(f.suspicions.confirm(member, suspected_at + 1s, NameHash{confirmed}),
                suspected_at + timeout);
    }
    EXPECT_FALSE(f.suspicions.confirm(member, suspected_at + 1s, NameHash{99}));
  }
}

TEST(Suspicion, ConfirmationsAreCappedAtMaximum) {
  SuspicionFixture f(8);
  f.suspicions.start(member, suspected_at, {.min = 1s, .max = 6s, .confirmations_needed = 50},
                     NameHash{0});
  std::uint32_t confirmed = 0;
  while (f.suspicions.confirm(member, suspected_at, NameHash{confirmed + 1})) ++confirmed;
  EXPECT_EQ(confirmed, Suspicions::confirmers_max);
}

TEST(Suspicion, ForgetFreesRecordForReuse) {
  SuspicionFixture f(2);
  Suspicions& s = f.suspicions;
  s.forget(Slot{0});
  const test::AllocationCounter allocations;
  Rng rng(1);
  std::array<bool, 2> running{};
  for (int step = 0; step < 1000; ++step) {
    const std::size_t i = rng.below(running.size());
    const Slot slot{static_cast<std::uint32_t>(i)};
    ASSERT_EQ(s.running(slot), running[i]);
    if (running[i]) {
      ASSERT_EQ(s.confirmations(slot), 1u);
      s.forget(slot);
    } else {
      s.start(slot, suspected_at + step * 1s, lan, NameHash{i});
      ASSERT_TRUE(s.confirm(slot, suspected_at + step * 1s, NameHash{7}));
      ASSERT_EQ(s.started(slot), suspected_at + step * 1s);
    }
    running[i] = !running[i];
    ASSERT_EQ(s.size(), static_cast<std::uint32_t>(running[0]) + running[1]);
  }
  EXPECT_EQ(allocations.count(), 0u);
}

}  // namespace
}  // namespace starling
