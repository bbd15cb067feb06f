// Tests of the memory and the message size of a digest exchange.
#include "core/sync/digest_sync_state.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(DigestSyncState, FootprintMatchesArenaUsage) {
  for (const std::uint32_t members : {1u, 16'384u, 1'000'000u}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = members;
    ArenaBlock memory(DigestSyncState::footprint(options));
    const DigestSyncState state(memory.arena(), options, Instant{});
    EXPECT_LE(memory.arena().left(), 4096u);
  }
}

// The symbols of all shards are summed, so each shard needs as many as one shard with all members.
TEST(DigestSyncState, EachShardHasSymbolsForWholeNode) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 1'000'000;
  const std::size_t alone = DigestSyncState::footprint(options);
  options.shards = 4;
  options.capacity.members_max = 250'000;
  EXPECT_EQ(DigestSyncState::footprint(options), alone);
}

TEST(DigestSyncState, LeavesSpaceForEnvelope) {
  EngineOptions options = LoneNode::options_named("me");
  options.label = std::string(200, 'l');
  EXPECT_LE(DigestSyncState::space(options) + 200 + 29, options.swim.udp_buffer_bytes);
}

}  // namespace
}  // namespace starling::test
