#include "core/sync/join_evidence.h"

#include <gtest/gtest.h>

#include "core/membership/hosting.h"
#include "core/sync/digest_sync.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

class JoinEvidenceTest : public testing::Test {
 protected:
  JoinEvidenceTest() { host(shard.membership(), Instant{}, {options.name, options.advertise, {}}); }
  void receive_state(const Endpoint& dialed, const Endpoint& own_row) {
    session.peer = dialed;
    session.nodes_merged = 0;
    note_state_header(shard.sync(), session);
    for (const auto& [name, at] : {std::pair("me", own_row), std::pair("peer", peer)}) {
      ++session.nodes_merged;
      note_state_row(shard.sync(), session,
                     {.name = name, .address = at.address.bytes(), .port = at.port});
    }
    note_state_end(shard.sync(), session);
  }

  const Endpoint peer{IpAddress::v4(10, 9, 9, 9), 7946};
  EngineOptions options = LoneNode::options_named("me");
  BareShard shard{options};
  Session& session = *shard.sync().sessions.acquire(Session::Kind::push_pull);
  const JoinEvidence& evidence = shard.state().join_evidence;
};

TEST_F(JoinEvidenceTest, OnlyAPeersRowWithOwnAddressCounts) {
  receive_state(options.advertise, options.advertise);
  receive_state(peer, {options.advertise.address, 1});
  EXPECT_FALSE(evidence.listed);
  EXPECT_TRUE(evidence.listed_elsewhere);
  receive_state(peer, options.advertise);
  EXPECT_TRUE(evidence.listed);
}

TEST_F(JoinEvidenceTest, OnlyAPullFromALoadedPeerEndsLoading) {
  session.header = {.nodes = 2, .digests = true, .omitted = 3};
  receive_state(peer, options.advertise);
  note_table_pulled(shard.sync(), {.count = 5, .loading = true});
  note_table_pulled(shard.sync(), {.count = 1});  // a peer that has restarted
  EXPECT_TRUE(evidence.table_loading);
  note_table_pulled(shard.sync(), {.count = 5});
  EXPECT_FALSE(evidence.table_loading);
}

TEST_F(JoinEvidenceTest, LoadingPeersDoNotEndALoadWhileAnotherPeerIsAwaited) {
  session.header = {.nodes = 2, .digests = true, .omitted = 3};
  receive_state(peer, options.advertise);
  continue_with_digests(shard.sync(), Instant{}, peer);
  for (int i = 0; i < 100; ++i) note_table_pulled(shard.sync(), {.count = 2, .loading = true});
  EXPECT_TRUE(evidence.table_loading);
  shard.sync().digest_sync->summary_requests = {};
  note_table_pulled(shard.sync(), {.count = 2, .loading = true});
  EXPECT_FALSE(evidence.table_loading);
}

TEST_F(JoinEvidenceTest, OnlyAWholeTableEndsLoadingWithoutDigests) {
  session.dial.without_digests = true;
  session.header = {.nodes = 2, .digests = true, .omitted = 3};
  receive_state(peer, options.advertise);
  EXPECT_TRUE(evidence.table_loading);
  session.header = {.nodes = 2};
  receive_state(peer, options.advertise);
  EXPECT_FALSE(evidence.table_loading);
}

TEST_F(JoinEvidenceTest, HeaderWithoutRowsStartsNoLoad) {
  session.header = {.digests = true, .omitted = UINT32_MAX};
  note_state_header(shard.sync(), session);
  note_state_end(shard.sync(), session);
  EXPECT_FALSE(evidence.table_loading);
}

TEST_F(JoinEvidenceTest, TableOfAnotherNewMemberDoesNotCountForALargerCluster) {
  receive_state(peer, options.advertise);
  EXPECT_EQ(evidence.loads, 1U);
  session.nodes_merged = 100;
  note_state_end(shard.sync(), session);
  EXPECT_EQ(evidence.loads, 2U);
  note_join_by_pull(shard.sync(), peer, {.count = 5'000});
  EXPECT_TRUE(evidence.table_loading);
}

TEST_F(JoinEvidenceTest, RowThatAShardQueueDropsLeavesTheTableLoading) {
  session.header = {.nodes = 20'000};
  note_state_header(shard.sync(), session);
  note_row_dropped(shard.sync(), session);
  note_state_end(shard.sync(), session);
  EXPECT_TRUE(evidence.table_loading);
}

}  // namespace
}  // namespace starling::test
