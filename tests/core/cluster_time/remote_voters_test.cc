// Tests how a bridge serves the list of remote voters, and how another member obtains it.
#include "core/cluster_time/remote_voters.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

struct RemoteVotersTest : testing::Test {
  static EngineOptions in_fleet() {
    EngineOptions options = LoneNode::options_named("me");
    options.fleet_label = "fleet";
    options.environment.wall_us = [](void*, Instant at) {
      return time_us_at(at, TimeLead(set_clock_us_min));
    };
    return options;
  }
  Endpoint at(std::uint16_t port) const { return {node.options().advertise.address, port}; }
  // Returns the packets that the message causes.
  std::vector<SentPacket> receive(const TimeMessage& message) {
    ByteVector buffer(1024);
    Writer out(buffer);
    encode({}, message, out);
    node.receive(out.written());
    return node.take_packets();
  }
  static TimeMessage time_in(const SentPacket& packet) {
    return std::get<TimeMessage>(decode_extension(Bytes(packet.messages.at(0)).subspan(1))->body);
  }

  LoneNode node{in_fleet()};
  const std::string list = encode_fields(TimeVoters{}) + encode_fields(at(9));
};

TEST_F(RemoteVotersTest, OnlyAConnectedBridgeRespondsAndNeverWithMoreThanTheRequest) {
  node.command({1, commands::SetTimeVoters{as_bytes(list)}});
  node.command({2, commands::SetTimeVoters{as_bytes("invalid")}});
  EXPECT_EQ(node.take_events().back().result(), CommandResult::refused);
  node.take_packets();
  const ByteVector padding(list.size());
  EXPECT_TRUE(receive({.nonce = {.tag = 1}, .voters = Bytes(padding).subspan(1)}).empty());
  const auto responses = receive({.nonce = {.tag = 1}, .voters = padding});
  EXPECT_EQ(as_text(time_in(responses.at(0)).voters), list);
  node.command({3, commands::SetTimeVoters{}});
  EXPECT_TRUE(receive({.nonce = {.tag = 1}, .voters = padding}).empty());
}

TEST_F(RemoteVotersTest, MemberAsksItsBridgesInTurnAndAcceptsOnlyAListWithItsNonce) {
  node.command({1, commands::SetTimeVoters{}});
  node.command({2, commands::SetCellBranch{own_bridges_level, 0, {at(1), at(2)}}});
  node.advance(300ms);
  const auto requests = node.take_packets();
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_NE(requests[0].to.port, requests[1].to.port);
  TimeNonce forged = time_in(requests[1]).nonce;
  ++forged.tag;
  EXPECT_TRUE(receive({.echo = forged, .voters = as_bytes(list)}).empty());
  const auto ballots = receive({.echo = time_in(requests[1]).nonce, .voters = as_bytes(list)});
  EXPECT_EQ(ballots.at(0).to.port, 9);
}

TEST_F(RemoteVotersTest, MulticastAddressHasNoVote) {
  std::string group = encode_fields(at(8));
  group[group.find(as_text(at(8).address.bytes()))] = '\xe0';
  node.command({1, commands::SetTimeVoters{as_bytes(list + group)}});
  node.advance(5s);
  const auto ballots = node.take_packets();
  ASSERT_FALSE(ballots.empty());
  for (const SentPacket& ballot : ballots) EXPECT_EQ(ballot.to.port, 9);
}

}  // namespace
}  // namespace starling::test
