// Randomized end-to-end tests of total order: all members deliver one order under any faults. The
// negative tests disable one safeguard each and expect the checker to notice.
#include <gtest/gtest.h>

#include "tests/order/total_order_world.h"
#include "tests/support/sanitized.h"

namespace starling::order {
namespace {

struct Outcome {
  std::size_t sequenced = 0, gaps = 0;
  std::size_t worlds_with_faults = 0;
  std::size_t worlds_with_violations = 0;  // deliveries violated the rules
  std::string first;                       // the first violation and its seed
};

// Runs many seeds, each with its own fault rates.
Outcome run_seeds(std::uint64_t count, const TotalOrderWorld::Faults& worst) {
  Outcome all;
  for (std::uint64_t seed = 1; seed <= count; ++seed) {
    Rng rng(seed);
    TotalOrderWorld::Faults faults = worst;
    for (double* const share : {&faults.loss, &faults.repeats, &faults.kills, &faults.deposed,
                                &faults.full, &faults.failed, &faults.restarts}) {
      *share *= rng.uniform();
    }
    TotalOrderWorld world(seed, faults);
    world.run();
    all.sequenced += world.sequenced();
    all.gaps += world.gaps();
    all.worlds_with_violations += world.violations().empty() ? 0 : 1;
    if (world.broken().empty() && world.violations().empty()) continue;
    if (all.worlds_with_faults++ > 0) continue;
    all.first = "seed " + std::to_string(seed) + ": ";
    for (const std::string& rule : world.broken()) all.first += "not true: " + rule + "; ";
    for (const std::string& sentence : world.violations()) all.first += sentence + "; ";
  }
  return all;
}

constexpr std::uint64_t seeds = starling::test::sanitized ? 200 : 1'000;

constexpr TotalOrderWorld::Faults everything{.loss = 0.5,
                                             .repeats = 0.5,
                                             .kills = 0.05,
                                             .deposed = 0.1,
                                             .full = 0.2,
                                             .failed = 0.2,
                                             .restarts = 0.03};

TEST(TotalOrder, HoldsUnderAllFaults) {
  const Outcome all = run_seeds(seeds, everything);
  EXPECT_EQ(all.first, "");
  EXPECT_GT(all.sequenced, 30 * seeds);
  EXPECT_EQ(all.gaps, 0u);
}

TEST(TotalOrder, HoldsWithSmallRetention) {
  TotalOrderWorld::Faults forgetful = everything;
  forgetful.forgetful = true;
  const Outcome all = run_seeds(seeds / 2, forgetful);
  EXPECT_EQ(all.first, "");
  EXPECT_GT(all.sequenced, 5 * seeds);
  EXPECT_GT(all.gaps, seeds / 10);
}

constexpr TotalOrderWorld::Faults old_disk{.loss = 0.5, .repeats = 0.5, .old_copy = true};

TEST(TotalOrder, HoldsWithAnOldCopyOfTheDisk) {
  const Outcome all = run_seeds(seeds / 2, old_disk);
  EXPECT_EQ(all.first, "");
  EXPECT_GE(all.gaps, seeds / 2) << "the partitioned member misses events in every run";
}

// ---- with one safeguard disabled ----------------------------------------------------------------

// Ids are released before they are durable.
TEST(TotalOrder, BreaksWithoutADurableJournal) {
  EXPECT_GT(run_seeds(20, {.kills = 0.05, .false_reports = 0.1}).worlds_with_faults, 15u);
  EXPECT_GT(
      run_seeds(100, {.loss = 0.5, .kills = 0.05, .false_reports = 0.1}).worlds_with_violations,
      10u);
}

TEST(TotalOrder, BreaksWithoutRecoveryAfterStaleDisk) {
  TotalOrderWorld::Faults alone = old_disk;
  alone.skip_recovery = true;
  EXPECT_GT(run_seeds(50, alone).worlds_with_violations, 25u);
}

TEST(TotalOrder, BreaksWithoutRecheckAfterPartition) {
  TotalOrderWorld::Faults sure = everything;
  sure.skip_recheck = true;
  EXPECT_GT(run_seeds(20, sure).worlds_with_violations, 15u);
}

// No event is lost, but members report gaps.
TEST(TotalOrder, HasGapsIfPartialResponseCountsAsComplete) {
  TotalOrderWorld::Faults sure = everything;
  sure.hasty = true;
  EXPECT_GT(run_seeds(100, sure).gaps, 5u);
}

}  // namespace
}  // namespace starling::order
