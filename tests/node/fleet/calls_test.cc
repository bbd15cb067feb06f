#include "node/fleet/calls.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, CallSkipsASilentServerAndRunsOnlyOnce) {
  int executions = 0;
  const CallServer::Options echo{.kind = ChannelKind{99},
                                 .handler = [&](Bytes request, const auto& reply) {
                                   ++executions;
                                   reply->send(as_text(request));
                                   reply->finish();
                                 }};
  const CallServer first(cluster.fleet_node(25).channels, echo),
      second(cluster.fleet_node(15).channels, echo);
  const std::vector servers{address_of(35), address_of(25), address_of(15)};
  cluster.power_off(35);
  cluster.world().network().conditions().loss = 0.15;
  for (int calls = 1; calls <= 10; ++calls) {
    EXPECT_EQ(call(ChannelKind{99}, servers, "x").responses, std::vector<std::string>{"x"});
    EXPECT_EQ(executions, calls);
  }
}

TEST_F(FleetTest, CallFailsOverAndKeepsTheErrorIfNoOtherServerAccepts) {
  const CallServer failing(cluster.fleet_node(25).channels,
                           {.kind = ChannelKind{99}, .handler = [](Bytes, const auto& reply) {
                              reply->finish("isolated");
                            }});
  const CallServer healthy(
      cluster.fleet_node(15).channels,
      {.kind = ChannelKind{99}, .handler = [](Bytes, const auto& reply) { reply->finish(); }});
  for (const auto& [second, expected] : {std::pair(15u, ""), std::pair(35u, "isolated")}) {
    std::string error = "running";
    const Call running(cluster.fleet_node(5).channels,
                       {.kind = ChannelKind{99},
                        .servers = {address_of(25), address_of(second)},
                        .failover = true,
                        .on_end = [&](std::string_view text) { error = text; }});
    run_for(7s);
    EXPECT_EQ(error, expected);
  }
}

TEST_F(FleetTest, IdleClientIsEvictedAndSilentServerTimesOut) {
  Channels& client = cluster.fleet_node(5).channels;
  const CallServer silent(
      cluster.fleet_node(25).channels,
      {.kind = ChannelKind{99}, .calls_max = 1, .handler = [](Bytes, const auto&) {}});
  const auto idle = client.open(address_of(25), ChannelKind{99});
  run_for(CallServer::eviction_time);
  std::string error;
  const Call waiting(client, {.kind = ChannelKind{99},
                              .servers = {address_of(25)},
                              .response_timeout = 1s,
                              .on_end = [&](std::string_view text) { error = text; }});
  run_for(2s);
  EXPECT_EQ(error, "timed out");
}

TEST_F(FleetTest, CallNamesTheCauseOfItsFailure) {
  std::weak_ptr<Reply> served;
  const CallServer flood(cluster.fleet_node(25).channels,
                         {.kind = ChannelKind{99}, .handler = [&](Bytes, const auto& reply) {
                            served = reply;
                            for (int i = 0; i < 20; ++i) reply->send(std::string(60'000, 'x'));
                          }});
  EXPECT_EQ(call(ChannelKind{99}, {address_of(25)}, "").error, "the response is too large");
  EXPECT_TRUE(within(100ms, [&] { return served.expired(); }));
  EXPECT_EQ(call(ChannelKind{99}, {}, "").error, "none is alive");
  EXPECT_EQ(call(ChannelKind{99}, {address_of(35)}, "").error, "not ready, or busy");
}

TEST_F(FleetTest, CallFailsOverIfItsServerStopsBeforeItResponds) {
  bool requested = false;
  const auto ignore = [&](Bytes, const auto&) { requested = true; };
  std::optional<CallServer> stopping(
      std::in_place, cluster.fleet_node(20).channels,
      CallServer::Options{.kind = ChannelKind::dns_lookup, .handler = ignore});
  const CallServer serving(cluster.fleet_node(10).channels,
                           {.kind = ChannelKind::dns_lookup,
                            .handler = [](Bytes, const auto& reply) { reply->finish(); }});
  std::optional<std::string> error;
  const Call call(cluster.fleet_node(5).channels,
                  {.kind = ChannelKind::dns_lookup,
                   .servers = {address_of(20), address_of(10)},
                   .failover = true,
                   .on_end = [&](std::string_view text) { error = text; }});
  ASSERT_TRUE(within(1s, [&] { return requested; }));
  stopping.reset();
  ASSERT_TRUE(within(1s, [&] { return error.has_value(); }));
  EXPECT_EQ(error, "");
}

TEST_F(FleetTest, CallToACellSkipsAnAgentOfAnotherCell) {
  std::optional<std::string> error;
  const Call call(cluster.fleet_node(5).channels,
                  {.kind = ChannelKind::roster,
                   .servers = {address_of(20), address_of(10)},
                   .cell = layout.cell_name(1),
                   .on_end = [&](std::string_view text) { error = text; }});
  ASSERT_TRUE(within(1s, [&] { return error.has_value(); }));
  EXPECT_EQ(error, "");
  EXPECT_EQ(call.server(), address_of(10));
}

TEST_F(FleetTest, HedgedCallAsksEverMoreSlowlyAndOutlivesTheErrorsOfOtherServers) {
  std::vector<std::shared_ptr<Reply>> replies;
  std::list<CallServer> servers;
  for (const std::size_t agent : {0, 10, 20}) {
    const auto serve = [&, agent](Bytes, const auto& reply) {
      replies.push_back(reply);
      reply->send(std::to_string(agent));
    };
    servers.emplace_back(cluster.fleet_node(agent).channels,
                         CallServer::Options{.kind = ChannelKind{99}, .handler = serve});
  }
  CallResult result;
  const Call hedged(
      cluster.fleet_node(5).channels,
      {.kind = ChannelKind{99},
       .servers = {address_of(0), address_of(10), address_of(20)},
       .failover = true,
       .hedge_bytes = 100,
       .on_response = [&](Bytes response) { result.responses.emplace_back(as_text(response)); },
       .on_end = [&](std::string_view error) { result.error = error; }});
  for (const auto& [wait, asked] : {std::pair(400ms, 1u), {1000ms, 2u}, {200ms, 3u}}) {
    run_for(wait);
    ASSERT_EQ(replies.size(), asked);
  }
  replies[2]->finish("busy");
  replies[0]->finish("busy");
  run_for(10s);
  EXPECT_FALSE(result.error);
  replies[1]->finish();
  run_for(100ms);
  EXPECT_EQ(result.error, "");
  EXPECT_EQ(result.responses, std::vector<std::string>{"10"});
}

}  // namespace
}  // namespace starling::fleet
