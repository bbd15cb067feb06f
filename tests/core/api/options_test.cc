// Tests the validation of options.
#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Options, RejectsInvalidValues) {
  EngineOptions options = LoneNode::options_named("");
  EXPECT_TRUE(validate(options).has_value());
  options = LoneNode::options_named("me");
  EXPECT_EQ(validate(options), std::nullopt);
  options.meta.assign(513, 'x');
  EXPECT_EQ(validate(options), "Encoded length of tags exceeds limit of 512 bytes");
  options.meta.clear();
  options.serf.user_event_bytes_max = 9217;
  EXPECT_EQ(validate(options), "user event size limit exceeds limit of 9216 bytes");
}

TEST(Options, KeyringRequiresEntropy) {
  EngineOptions options;  // the defaults, as in an embedding program
  options.name = "me";
  options.advertise = {IpAddress::v4(127, 0, 0, 1), 7946};
  EXPECT_EQ(validate(options), std::nullopt);
  std::array<std::byte, 16> key{};
  ASSERT_TRUE(options.keyring.add(*AesKey::from(key)));
  EXPECT_EQ(validate(options),
            "entropy is missing: a keyring requires 32 fresh random bytes at every start");
  options.entropy[3] = std::byte{9};
  EXPECT_EQ(validate(options), std::nullopt);
}

TEST(Options, BoundsGossipByteRate) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.gossip_bytes_per_second_max = 1'000'000'000;
  EXPECT_EQ(validate(options), std::nullopt);
  options.swim.gossip_bytes_per_second_max = 1'000'000'001;
  EXPECT_EQ(validate(options),
            "gossip_bytes_per_second_max is 1000000001, must be at most 1000000000");
}

TEST(Options, BoundsStreamsPerSource) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.streams_max = 64;
  EXPECT_EQ(options.capacity.source_streams(), 48u);
  options.capacity.streams_per_source_max = 65;
  EXPECT_EQ(validate(options), "streams_per_source_max is 65, must be at most 64");
  options.capacity.streams_per_source_max = 64;
  EXPECT_EQ(validate(options), std::nullopt);
}

TEST(Options, ErrorNamesInvalidCidr) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.cidrs_allowed = {"10.0.0.0/8", "10.0.0.0/33"};
  EXPECT_EQ(validate(options),
            "cidrs_allowed: \"10.0.0.0/33\" is not a valid CIDR network, or the list is too long");
  options.swim.cidrs_allowed.pop_back();
  EXPECT_EQ(validate(options), std::nullopt);
}

}  // namespace
}  // namespace starling::test
