// Tests of when digests are enabled and how much memory they use.
#include "core/state/digest_state.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(DigestState, RequiresDigestsOptionAndLargeEnoughDatagrams) {
  EngineOptions options = LoneNode::options_named("me");
  EXPECT_TRUE(DigestState::possible(options));
  options.swim.digests = false;
  EXPECT_FALSE(DigestState::possible(options));
  options.swim.digests = true;
  options.swim.udp_buffer_bytes = 600;
  EXPECT_FALSE(DigestState::possible(options));
}

TEST(DigestState, FootprintMatchesArenaUsage) {
  for (const std::uint32_t members : {1u, 16'384u, 1'000'000u}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = members;
    ArenaBlock memory(DigestState::footprint(options));
    const DigestState state(memory.arena(), options);
    EXPECT_LE(memory.arena().left(), 4096u);
  }
}

}  // namespace
}  // namespace starling::test
