// Tests the replay campaign, and that its checks can fail.
#include "sim/scenarios/replay.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(Replay, RecordingHasNoEffectAfterTheWindow) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const ReplayResult result = run_replay(seed);
    EXPECT_EQ(result.violations, std::set<std::string>{}) << "seed " << seed;
    EXPECT_GT(result.datagrams, 0u);
  }
}

TEST(Replay, AttackSucceedsWithoutFreshness) {
  std::set<std::string> violations;
  for (std::uint64_t seed = 1; seed <= 4; ++seed)
    violations.merge(run_replay(seed, /*freshness=*/false).violations);
  EXPECT_TRUE(violations.contains("a departed member returned"));
  EXPECT_TRUE(violations.contains("a member sent its state to the attacker"));
}

TEST(ReplayCampaign, MemberJoinsAfterAVoteWithASeedThatHadNoClockAndNoPeer) {
  EXPECT_TRUE(run_replay(482).violations.empty());
}

}  // namespace
}  // namespace starling::sim
