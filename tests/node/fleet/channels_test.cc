#include "node/fleet/channels.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, ChannelDeliversInOrderDespiteLossAndReportsItsClose) {
  std::shared_ptr<Channel> accepted;
  std::vector<std::string> sent, received;
  cluster.fleet_node(35).channels.listen(ChannelKind{99}, [&](std::shared_ptr<Channel> channel) {
    accepted = std::move(channel);
    accepted->on_message = [&](Bytes message) { received.emplace_back(as_text(message)); };
  });
  cluster.world().network().conditions().loss = 0.1;
  const auto opened = cluster.fleet_node(5).channels.open(address_of(35), ChannelKind{99});
  bool closed = false;
  opened->on_closed = [&] { closed = true; };
  for (std::size_t i = 1; i < 30; ++i) opened->send(sent.emplace_back(300 * i, 'x'));
  run_for(2 * Channels::timeout);
  EXPECT_EQ(received, sent);
  EXPECT_FALSE(closed);
  accepted = nullptr;
  EXPECT_TRUE(within(3s, [&] { return closed; }));
}

TEST_F(FleetTest, ThousandChannelsSendToOneAgentAtOnce) {
  std::vector<std::shared_ptr<Channel>> channels;
  std::size_t received = 0, closed = 0;
  cluster.fleet_node(15).channels.listen(ChannelKind::cell_feed,
                                         [&](std::shared_ptr<Channel> channel) {
                                           channel->on_message = [&](Bytes) { ++received; };
                                           channels.push_back(std::move(channel));
                                         });
  cluster.world().network().conditions().loss = 0.01;
  for (std::size_t i = 0; i < 1'000; ++i) {
    channels.push_back(
        cluster.fleet_node(20 + i % 20).channels.open(address_of(15), ChannelKind::cell_feed));
    channels.back()->on_closed = [&] { ++closed; };
    for (int message = 0; message < 20; ++message) channels.back()->send(std::string(1'000, 'x'));
  }
  EXPECT_TRUE(within(10s, [&] { return received == 20'000; })) << received;
  EXPECT_EQ(closed, 0U);
}

TEST_F(FleetTest, ChannelFollowsTheRouteThatWorks) {
  std::shared_ptr<Channel> accepted;
  cluster.fleet_node(15).channels.listen(ChannelKind{99}, [&](std::shared_ptr<Channel> channel) {
    accepted = std::move(channel);
    accepted->on_message = [&](Bytes message) { accepted->send(as_text(message)); };
  });
  const auto opened = cluster.fleet_node(5).channels.open(address_of(15), ChannelKind{99});
  std::size_t echoed = 0;
  opened->on_message = [&](Bytes message) { echoed += message.size(); };
  opened->on_closed = [] { ADD_FAILURE() << "the channel has closed"; };
  const auto echoes_within = [&](Duration time) {
    echoed = 0;
    opened->send(std::string(30'000, 'x'));
    return within(time, [&] { return echoed == 30'000; });
  };
  EXPECT_TRUE(echoes_within(100ms));
  cut([&](std::size_t a, std::size_t b) { return layout.zone_of(a) + layout.zone_of(b) == 1; });
  EXPECT_TRUE(echoes_within(5s));
  run_for(2 * Channels::timeout);
  EXPECT_TRUE(echoes_within(100ms));
  cluster.world().links().heal_all();
  run_for(3s);
  cluster.isolate(2);
  EXPECT_TRUE(echoes_within(100ms));
}

TEST_F(FleetTest, RelayRevealsNoCookieOfItsOwn) {
  const auto direct_at = [&](std::size_t agent) -> auto& {
    return cluster.host(agent).member().direct();
  };
  std::optional<SyncCookie> plain, forwarded;
  direct_at(25).read({DirectMessageKind::channel_frame}, [&](const ReplyTo& from, Bytes) {
    if (from.at == address_of(15)) plain = from.cookie;
  });
  direct_at(5).read({DirectMessageKind::relayed_frame}, [&](const ReplyTo&, Bytes message) {
    forwarded = read_message<RelayedFrame>(message)->cookie;
  });
  const auto opened = cluster.fleet_node(25).channels.open(address_of(15), ChannelKind{99});
  const RelayedFrame probe{.end = address_of(15), .frame = {.connection = 1, .opening = true}};
  direct_at(5).reply({.at = address_of(25), .fleet = true}, as_bytes(encode_fields(probe)));
  ASSERT_TRUE(within(100ms, [&] { return plain && forwarded; }));
  EXPECT_NE(plain, forwarded);
}

TEST_F(FleetTest, ZonesThatReachOnlyAThirdSeeEachOthersFailures) {
  cut([&](std::size_t a, std::size_t b) { return layout.zone_of(a) + layout.zone_of(b) == 1; });
  run_for(20s);
  std::size_t victim = 12;
  while (cluster.role(victim) == sim::FleetRole::bridge) ++victim;
  cluster.power_off(victim);
  EXPECT_TRUE(within(3s, [&] { return status_at(0, victim) == MemberStatus::failed; }));
  EXPECT_EQ(status_at(0, 10), MemberStatus::alive);
  EXPECT_FALSE(cluster.fleet_node(0).view.stale());
}

TEST_F(FleetTest, OversizedMessageClosesTheChannel) {
  const auto opened = cluster.fleet_node(5).channels.open(address_of(35), ChannelKind::cells);
  bool closed = false;
  opened->on_closed = [&] { closed = true; };
  opened->send(std::string(1u << 20, 'x'));
  EXPECT_TRUE(within(1s, [&] { return closed; }));
}

TEST_F(FleetTest, ChannelToASilentAgentTimesOut) {
  const auto opened = cluster.fleet_node(5).channels.open(address_of(35), ChannelKind{99});
  cluster.power_off(35);
  bool closed = false;
  opened->on_closed = [&] { closed = true; };
  EXPECT_TRUE(within(Channels::timeout + 2s, [&] { return closed; }));
}

}  // namespace
}  // namespace starling::fleet
