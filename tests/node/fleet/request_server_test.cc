#include "node/fleet/request_server.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, BridgeCountsTheResultsBeyondTheLimit) {
  const CellQuery query{.params = {.name = "_serf_ping", .want_acks = true},
                        .result_bytes_max = 80};
  const CallResult result =
      call(ChannelKind::query, cluster.fleet_node(35).topology.bridges(), encode_fields(query));
  EXPECT_EQ(result.responses.size(), 2u);
  EXPECT_TRUE(result.error.value().starts_with("8 further acks and 0 further responses"));
}

TEST_F(FleetTest, BridgeDisclosesNoKey) {
  const std::vector<Endpoint> bridges = cluster.fleet_node(35).topology.bridges();
  const CellQuery internal{.params = {.name = "_serf_list-keys"}, .result_bytes_max = 10'000};
  EXPECT_TRUE(call(ChannelKind::query, bridges, encode_fields(internal)).responses.empty());
  const CallResult listed = call(ChannelKind::keys, bridges, encode_fields(CellKeyRequest{}));
  const std::map<std::string, std::uint32_t> expected{
      {member::key_fingerprints(cluster.host(35).member().keys().keyring()), 10}};
  EXPECT_EQ(read_message<CellKeyResult>(as_bytes(listed.responses.at(0))).value().keys, expected);
}

}  // namespace
}  // namespace starling::fleet
