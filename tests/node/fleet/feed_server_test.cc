#include "node/fleet/feed_server.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, SubscriberListsAMemberOnlyWhileItHasTheTag) {
  EXPECT_EQ(status_at(1, 35), MemberStatus::none);
  set_tags(35, {{"svc.db", "5432"}});
  EXPECT_TRUE(within(2s, [&] { return status_at(1, 35) == MemberStatus::alive; }));
  set_tags(35, {});
  EXPECT_TRUE(within(2s, [&] { return status_at(1, 35) == MemberStatus::none; }));
  EXPECT_EQ(status_at(0, 35), MemberStatus::alive);
}

// A client of the directory at agent 0.
struct FeedClient {
  FeedClient(FleetTest& test, const std::vector<std::string>& subscriptions, bool paused = false)
      : channel(test.cluster.fleet_node(5).channels.open(test.address_of(0),
                                                         ChannelKind::subscription)) {
    channel->on_message = [this](Bytes message) {
      if (const auto row = read_message<FeedRow>(message)) statuses.push_back(row->status);
    };
    channel->send(encode_fields(subscriptions));
    if (paused) channel->pause();
    test.run_for(1s);
  }
  std::shared_ptr<Channel> channel;
  std::vector<MemberStatus> statuses;
};

TEST_F(FleetTest, PausedFeedHoldsItsSnapshotAndChanges) {
  FeedClient client(*this, {}, true);
  set_tags(35, {{"version", "2"}});
  run_for(2s);
  EXPECT_EQ(client.statuses.size(), 0u);
  client.channel->resume();
  run_for(1s);
  EXPECT_EQ(client.statuses.size(), 41u);
}

TEST_F(FleetTest, FeedServerRefusesAClientBeyondItsLimit) {
  Node& directory = cluster.fleet_node(0);
  FeedServer server(directory.channels.context(), directory.view.members(),
                    [](const member::MemberView& row) { return FeedRow{row}; });
  directory.channels.listen(ChannelKind::subscription,
                            [&](const auto& channel) { server.accept(channel, 1); });
  FeedClient first(*this, {}), second(*this, {});
  EXPECT_EQ(first.statuses.size(), 40u);
  EXPECT_EQ(second.statuses.size(), 0u);
  EXPECT_EQ(cluster.host(0).logged("Refused a feed client"), 1u);
}

TEST_F(FleetTest, ChangeIsSentOnceToEachMatchingSubscriber) {
  FeedClient parent(*this, {"a.b"}), value(*this, {"a.b.c=Xy"}), both(*this, {"a", "a.b.c"}),
      other(*this, {"a.b=xy", "a.b.c=z", "a.", "a.b.c.d"});
  set_tags(35, {{"a.b.c", "xY"}});
  run_for(2s);
  set_tags(35, {{"ab", "xy"}});
  run_for(2s);
  for (const FeedClient* client : {&parent, &value, &both})
    EXPECT_EQ(client->statuses,
              (std::vector{MemberStatus::alive, MemberStatus::alive, MemberStatus::none}));
  EXPECT_TRUE(other.statuses.empty());
}

TEST_F(FleetTest, DirectoryReleasesARetainedMemberOnlyIfItKnowsItsCell) {
  using namespace std::string_literals;
  FeedClient client(*this, {"none"});
  std::vector<RowKind> kinds;
  client.channel->on_message = [&](Bytes message) {
    kinds.push_back(static_cast<RowKind>(message.front()));
  };
  for (const std::string& cell : {""s, layout.cell_name(0), layout.cell_name(3), "forgotten"s})
    client.channel->send(encode_fields(MissingRow{"absent", cell, !cell.empty()}));
  run_for(1s);
  using enum RowKind;
  EXPECT_EQ(kinds, (std::vector{unknown, unknown, unknown, cut_off}));
}

}  // namespace
}  // namespace starling::fleet
