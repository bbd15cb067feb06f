// Tests of the stream session pool.
#include "core/sync/session_pool.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(Sessions, AcquireAndReleaseReuseSessionsAndBuffers) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Sessions::footprint(options) + 4096);
  BareShard shard(options);
  Sessions sessions(memory.arena(), shard.state());
  EXPECT_LE(memory.arena().used(), Sessions::footprint(options) + 64);

  EXPECT_TRUE(sessions.constructed().empty()) << "sessions are constructed on first use";
  std::vector<Session*> taken;
  while (Session* session = sessions.acquire(Session::Kind::inbound)) {
    session->id = StreamId{static_cast<std::uint32_t>(taken.size()) | stream_accepted_bit};
    taken.push_back(session);
  }
  EXPECT_EQ(taken.size(), options.capacity.streams_max);
  EXPECT_EQ(sessions.constructed().size(), taken.size());
  EXPECT_EQ(sessions.find(taken[3]->id), taken[3]);
  EXPECT_EQ(sessions.find(StreamId{99}), nullptr);

  taken[0]->outgoing.push(as_bytes("state"));
  taken[0]->payload.push(as_bytes("payload"));
  sessions.release(*taken[0]);
  EXPECT_EQ(sessions.find(taken[0]->id), nullptr) << "the stream has ended";
  Session* again = sessions.acquire(Session::Kind::push_pull);
  ASSERT_EQ(again, taken[0]);
  EXPECT_TRUE(sessions.buffers().unused()) << "release() returned its buffer";
  EXPECT_EQ(sessions.used(), options.capacity.streams_max);
}

TEST(Sessions, ReturnsPoolOnlyAfterLastSessionEnds) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Sessions::footprint(options));
  BareShard shard(options);
  Sessions sessions(memory.arena(), shard.state());
  for (int round = 0; round < 2; ++round) {
    EXPECT_TRUE(sessions.take_idle_pool().empty());
    Session* const session = sessions.acquire(Session::Kind::inbound);
    EXPECT_TRUE(sessions.take_idle_pool().empty());
    sessions.release(*session);
    EXPECT_FALSE(sessions.take_idle_pool().empty());
    EXPECT_TRUE(sessions.constructed().empty());
  }
}

TEST(Sessions, CountsWaitingStreamsPerSource) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Sessions::footprint(options) + 4096);
  BareShard shard(options);
  Sessions sessions(memory.arena(), shard.state());
  const IpAddress one = IpAddress::v4(127, 0, 0, 1), two = IpAddress::v4(127, 0, 0, 2);
  EXPECT_EQ(sessions.largest_source(), nullptr);
  std::vector<Session*> taken;
  for (const IpAddress& from : {one, two, two}) {
    taken.push_back(sessions.acquire(Session::Kind::inbound));
    sessions.begin_waiting(*taken.back(), from);
  }
  EXPECT_EQ(sessions.sources(), 2u);
  EXPECT_EQ(sessions.waiting(two), 2u);
  EXPECT_EQ(sessions.largest_source()->address, two);
  EXPECT_EQ(sessions.source_of(*taken[0]).address, one);
  sessions.end_waiting(*taken[1]);
  sessions.end_waiting(*taken[1]);
  EXPECT_EQ(sessions.waiting(two), 1u);
  for (Session* session : taken) sessions.release(*session);
  EXPECT_EQ(sessions.sources(), 0u);
  EXPECT_EQ(sessions.waiting(one), 0u);
}

TEST(Sessions, DialedIdsNeverHaveAcceptedBit) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Sessions::footprint(options) + 4096);
  BareShard shard(options);
  Sessions sessions(memory.arena(), shard.state());
  const StreamId first = sessions.next_dial_id();
  EXPECT_NE(first, sessions.next_dial_id());
  EXPECT_FALSE(is_accepted(first));
}

TEST(Sessions, AbandonedWriteKeepsItsBytesUntilThePollEnds) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Sessions::footprint(options));
  BareShard shard(options);
  Sessions sessions(memory.arena(), shard.state());
  Session& writer = *sessions.acquire(Session::Kind::inbound);
  writer.outgoing.push(as_bytes("sealed"));
  writer.output = Session::Output::writing;
  const Bytes submitted = writer.outgoing.front();
  sessions.release(writer);
  sessions.acquire(Session::Kind::inbound)->payload.push(as_bytes("secret"));
  EXPECT_EQ(as_text(submitted), "sealed");
}

}  // namespace
}  // namespace starling::test
