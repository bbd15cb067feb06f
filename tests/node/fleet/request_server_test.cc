#include "node/fleet/request_server.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, BridgeCountsTheResultsBeyondTheLimit) {
  const CellQuery query{.params = {.name = "_serf_ping", .want_acks = true}, .ack_bytes_max = 80};
  const CallResult result =
      call(ChannelKind::query, cluster.fleet_node(35).topology.bridges(), encode_fields(query));
  ASSERT_EQ(result.responses.size(), 3u);
  EXPECT_EQ(result.responses[2], encode_fields(CellQueryResult{true, {}, encode_fields(8u)}));
  EXPECT_EQ(result.error, "");
}

TEST_F(FleetTest, QueryNamesItsSenderInOtherCells) {
  std::string sender;
  cluster.host(35).event_hook = [&](const Event& event) {
    if (const auto* const query = event.as<events::Query>()) sender = query->from;
  };
  cluster.fleet_node(5).requests.send_query({.name = "load"}, {}, [](const Error&) {});
  run_for(2s);
  EXPECT_EQ(sender, layout.name_of(5));
}

TEST_F(FleetTest, BridgeDisclosesNoKey) {
  const std::vector<Endpoint> bridges = cluster.fleet_node(35).topology.bridges();
  const CellQuery internal{.params = {.name = "_serf_list-keys"}, .response_bytes_max = 10'000};
  EXPECT_TRUE(call(ChannelKind::query, bridges, encode_fields(internal)).responses.empty());
  const CallResult listed = call(ChannelKind::keys, bridges, encode_fields(CellKeyRequest{}));
  const std::map<std::string, std::uint32_t> expected{
      {member::key_fingerprints(cluster.host(35).member().keys().keyring()), 10}};
  EXPECT_EQ(read_message<CellKeyResult>(as_bytes(listed.responses.at(0))).value().keys, expected);
}

TEST_F(FleetTest, BridgeReportsTheResponsesBeyondTheLimit) {
  cluster.world().at_instant(cluster.world().now() + 1s, [&] {
    for (std::size_t agent = 30; agent < 40; ++agent) {
      sim::MemberHost& host = cluster.host(agent);
      host.member().queries().respond(host.seen.at(0).number, "1", [](const auto&) {});
    }
  });
  const CellQuery query{.params = {.name = "load", .want_acks = true},
                        .ack_bytes_max = 1000,
                        .response_bytes_max = 80};
  const CallResult result =
      call(ChannelKind::query, cluster.fleet_node(35).topology.bridges(), encode_fields(query));
  EXPECT_EQ(result.responses.size(), 10u + 2);
  EXPECT_TRUE(result.error.value().starts_with("8 further responses"));
}

}  // namespace
}  // namespace starling::fleet
