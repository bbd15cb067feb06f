// The health score of a hosted member (protocol/memberlist section 12).
#include "core/state/local_health.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(LocalHealth, ScoreRisesWithEachRefutationUpToLimit) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.awareness_max_multiplier = 4;
  LoneNode node(options);
  std::vector<std::uint64_t> reported;
  for (std::uint32_t accused = 1; accused <= 6; ++accused) {
    node.receive_message(suspect("me", 10 * accused, "accuser"));
    EXPECT_EQ(node.stats().health_score, std::min(accused, 3u));
  }
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is(TraceKind::health_changed)) {
      reported.push_back(kept.number());
    }
  }
  EXPECT_EQ(reported, (std::vector<std::uint64_t>{1, 2, 3})) << "only changes are reported";
}

}  // namespace
}  // namespace starling::test
