#include "sim/scenarios/operators.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(Operators, ClientsSeeNoViolation) {
  std::uint64_t writes = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    const OperatorResult result = run_operators(seed);
    EXPECT_EQ(result.violation, "") << "seed " << seed;
    writes += result.writes;
  }
  EXPECT_GT(writes, 1000U);
}

TEST(Operators, SeedRepeatsItsHistory) {
  EXPECT_EQ(run_operators(7).history, run_operators(7).history);
}

}  // namespace
}  // namespace starling::sim
