// Tests the messages between the detectors of two shards (core/detector/messages.h).
#include "core/detector/messages.h"

#include <gtest/gtest.h>

#include "core/detector/voters.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// A shard whose DetectorState the test can read.
struct InspectedShard {
  InspectedShard(const EngineOptions& options, ShardPlacement placement)
      : bare(options, std::move(placement)),
        memory(DetectorState::footprint(options)),
        detector(memory.arena(), bare.state(), bare.components().detector_dependencies(),
                 bare.components().timers.detector) {}

  // Applies the queued messages.
  void drain(Instant now) {
    bare.state().queues.drain(SIZE_MAX, [&](ShardId from, Bytes record) {
      const shard_messages::Any message = shard_messages::Codec::read(record);
      const auto* const bulk = std::get_if<shard_messages::DetectorBulk>(&message);
      apply_detector_record(
          detector, now, from,
          bulk ? bulk->record : std::get<shard_messages::Detector>(message).record);
    });
  }

  BareShard bare;
  ArenaBlock memory;
  DetectorState detector;
};

class DetectorMessages : public testing::Test {
 protected:
  static constexpr std::size_t ring_bytes = 1 << 20;
  static constexpr Instant now{1000s};

  static EngineOptions two_shards() {
    EngineOptions two = LoneNode::options_named("me");
    two.shards = 2;
    return two;
  }
  ShardPlacement placement(std::uint8_t id) {
    return {.id = ShardId{id}, .shards = 2, .view = &view, .queues = std::move(queues[id])};
  }

  const EngineOptions options = two_shards();
  ArenaBlock memory{NodeView::footprint(2, options.capacity.hosted_max) +
                    shard_queues_footprint(2, ring_bytes) + 4096};
  NodeView view{memory.arena(), 2, options.capacity.hosted_max};
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  InspectedShard zero{options, placement(0)}, one{options, placement(1)};
};

TEST_F(DetectorMessages, MessageToOwnShardIsAppliedBeforeCallReturns) {
  EXPECT_TRUE(send_to_shard(zero.detector, now, ShardId{0}, detector_messages::ObserversLost{2}));
  EXPECT_EQ(zero.detector.successors.lost, 2u);
}

TEST_F(DetectorMessages, MessageToOtherShardsSkipsTheSender) {
  send_to_other_shards(zero.detector, detector_messages::ObserversLost{2});
  EXPECT_EQ(one.detector.successors.lost, 0u);
  one.drain(now);
  EXPECT_EQ(one.detector.successors.lost, 2u);
  EXPECT_EQ(zero.detector.successors.lost, 0u);
}

TEST_F(DetectorMessages, FullSampleOfVotersArrivesIntact) {
  refresh_voters(zero.detector, now);
  VoterSample sample;
  for (std::uint64_t rank = 1; rank <= voters_max; ++rank) sample.add({.rank = rank});
  send_to_shard(one.detector, now, ShardId{0},
                detector_messages::Voters{.number = zero.detector.voters.number,
                                          .sampled = true,
                                          .addresses = std::as_bytes(sample.addresses())});
  zero.drain(now);
  const QuorumTally tally = zero.detector.voters.table.tally(now, 0, {});
  EXPECT_EQ(tally.voters, voters_max);
  EXPECT_TRUE(tally.sampled);
}

TEST_F(DetectorMessages, DroppedVotersRequestIsRepeated) {
  refresh_voters(zero.detector, now);
  one.bare.state().queues.drain(SIZE_MAX, [](ShardId, Bytes) {});
  refresh_voters(zero.detector, now + 50ms);
  EXPECT_FALSE(voters_are_current(zero.detector, now));
  one.drain(now + 50ms);
  zero.drain(now + 50ms);
  EXPECT_TRUE(voters_are_current(zero.detector, now));
}

TEST_F(DetectorMessages, BulkMessagesLeaveRoomForCancellations) {
  const std::string name(200, 'x');
  const detector_messages::QuorumRequest request{.name = name};
  for (std::size_t sent = 0; send_to_shard(one.detector, now, ShardId{0}, request); ++sent)
    ASSERT_LT(sent, ring_bytes / name.size());
  EXPECT_EQ(one.bare.state().counters.shard_messages_dropped, 1u);
  EXPECT_TRUE(send_to_shard(one.detector, now, ShardId{0}, detector_messages::QuorumCancel{}));
}

}  // namespace
}  // namespace starling::test
