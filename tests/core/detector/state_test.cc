// Tests the memory and the timer ids of a detector (core/detector/state.h).
#include "core/detector/state.h"

#include <gtest/gtest.h>

#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(DetectorState, FootprintMatchesArenaUsage) {
  for (const std::uint32_t members : {1u, 64u, 1'000'000u}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = options.capacity.heartbeat_targets_max = members;
    BareShard shard(options);
    ArenaBlock memory(DetectorState::footprint(options) + (1 << 20));
    const DetectorState detector(memory.arena(), shard.state(),
                                 shard.components().detector_dependencies(), 0);
    EXPECT_LE(memory.arena().used(), DetectorState::footprint(options)) << members;
    EXPECT_GE(memory.arena().used() + 4'096, DetectorState::footprint(options)) << members;
  }
}

TEST(DetectorState, TimerIdsAreDistinctAndFillTheirRange) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.heartbeat_targets_max = 8;
  const CapacityOptions& capacity = options.capacity;
  BareShard shard(options);
  ArenaBlock memory(DetectorState::footprint(options));
  const DetectorState detector(memory.arena(), shard.state(),
                               shard.components().detector_dependencies(), 100);
  std::vector<TimerId> ids;
  for (std::uint32_t i = 0; i < static_cast<std::uint32_t>(DetectorTimer::count); ++i)
    ids.push_back(detector.timer(static_cast<DetectorTimer>(i)));
  for (std::uint32_t i = 0; i < QuorumProbe::probes_max; ++i)
    ids.push_back(detector.quorum_timer(i));
  for (std::uint32_t i = 0; i < capacity.relays_max; ++i) ids.push_back(detector.relay_timer(i));
  for (std::uint32_t i = 0; i < capacity.hosted_max; ++i) {
    Hosted member;
    member.id = decltype(member.id){i};
    ids.push_back(detector.probe_timer(member));
  }
  for (std::uint32_t i = 0; i < capacity.heartbeat_targets_max; ++i)
    ids.push_back(detector.heartbeat_timer(detector.heartbeats.at(i)));
  for (std::uint32_t i = 0; i < capacity.members_max; ++i)
    ids.push_back(detector.suspicion_timer(Slot{i}));
  ASSERT_EQ(ids.size(), Detector::timer_count(capacity));
  for (std::uint32_t i = 0; i < ids.size(); ++i) EXPECT_EQ(ids[i], TimerId{100 + i});
}

}  // namespace
}  // namespace starling::test
