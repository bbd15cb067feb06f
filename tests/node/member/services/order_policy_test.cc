#include "node/member/services/order_policy.h"

#include <gtest/gtest.h>

#include "tests/node/member/fixture.h"
#include "tests/node/member/policy/signing.h"

namespace starling::member {
namespace {

struct OrderPolicy : testing::Test {
  using Stage = order::Authorization::Stage;
  OrderPolicy() {
    gate.set_policy(test_policy("allow ci topic t\nallow ci event e\nallow unsigned topic open"));
  }
  order::Delivery sign(Order order, std::string_view name = "e") {
    sent = sign_publication({test_signing_key(), "", now_us, 7},
                            {.order = order, .topic = "t", .name = name, .payload = as_bytes("v")});
    return {.order = order, .topic = "t", .name = name, .payload = as_bytes(sent.payload)};
  }
  bool admits(const order::Authorization& at, order::Delivery event) {
    return authorize_ordered(gate, now_us, at, event).empty();
  }
  MemberFixture host{"a"};
  Gate& gate = host.member().context().gate;
  std::uint64_t now_us = host.member().context().host.wall_us() + 60'000'000;
  SignedPublication sent;
};

TEST_F(OrderPolicy, AnExpiredEventIsReadButNotSequenced) {
  order::Delivery event = sign(Order::total);
  EXPECT_TRUE(admits({Stage::sequence, "7"}, event));
  now_us += CommandSigner::lifetime_us;
  EXPECT_FALSE(admits({Stage::sequence, "7"}, event));
  EXPECT_TRUE(admits({Stage::read, "7"}, event));
  EXPECT_EQ(authorize_ordered(gate, now_us, {Stage::read, "7"}, event), "");
  EXPECT_EQ(as_text(event.payload), "v");
  EXPECT_EQ(event.signer, "ci");
}

TEST_F(OrderPolicy, ADuplicateCannotBypassTheJournal) {
  order::Delivery event = sign(Order::total);
  EXPECT_FALSE(admits({Stage::sequence, "8"}, event));
  EXPECT_FALSE(admits({Stage::sequence, "7", true}, event));
  EXPECT_FALSE(admits({Stage::sequence, "7", false, now_us}, event));
  EXPECT_TRUE(admits({Stage::sequence, "7", false, now_us - 6'000'000}, event));
  event.order = Order::fifo;
  EXPECT_FALSE(admits({Stage::receive}, event));
}

TEST_F(OrderPolicy, AFifoEventIsAdmittedOnce) {
  const order::Delivery event = sign(Order::fifo);
  EXPECT_TRUE(admits({Stage::publish}, event));
  EXPECT_TRUE(admits({Stage::receive}, event));
  EXPECT_FALSE(admits({Stage::receive}, event));
}

TEST_F(OrderPolicy, AFifoEventThatOnlyThisClockDeniesBecomesAGap) {
  order::Delivery event = sign(Order::fifo);
  now_us += CommandSigner::lifetime_us;
  EXPECT_FALSE(admits({Stage::publish}, event));
  EXPECT_EQ(authorize_ordered(gate, now_us, {Stage::receive}, event), "");
  EXPECT_EQ(event.kind, order::Delivery::Kind::gap);
  EXPECT_TRUE(event.payload.empty());
}

TEST_F(OrderPolicy, ATopicGrantsNoEventName) {
  EXPECT_FALSE(admits({Stage::receive}, sign(Order::fifo, "other")));
  EXPECT_FALSE(admits({Stage::receive}, {.order = Order::fifo, .topic = "open", .name = "e"}));
}

TEST(SequencerPolicy, AClaimNeedsItsOwnProofAndEveryPrefix) {
  const Policy policy = test_policy("allow ci sequencer a b*");
  const auto allows = [&](const char* name, const char* topics, const SequencerClaim& proved) {
    const Tags tags{{order::sequencer_tag, topics},
                    {order::since_tag, "5"},
                    {sequencer_proof_tag, sequencer_proof(test_signing_key(), proved)}};
    return allows_sequencer_tags(policy, name, as_bytes(*metadata_of(tags, 5)));
  };
  EXPECT_TRUE(allows("m", "a,bc", {"m", "a,bc", "5"}));
  EXPECT_FALSE(allows("x", "a", {"m", "a", "5"}));
  EXPECT_FALSE(allows("m", "b", {"m", "a", "5"}));
  EXPECT_FALSE(allows("m", "a", {"m", "a", "6"}));
  EXPECT_FALSE(allows("m", "a,c", {"m", "a,c", "5"}));
  EXPECT_FALSE(allows("m", "all", {"m", "all", "5"}));
}

TEST_F(OrderPolicy, ALargeEventWithTheSignatureOfVersionOneIsOnlyRead) {
  std::string payload = CommandSigner{test_signing_key(), "", now_us, 7}.sign(
      {.kind = CommandKind::topic,
       .name = "t",
       .filters = ordered_attributes(std::to_underlying(Order::total), "7", "e"),
       .payload = std::string(70'000, 'x'),
       .unhashed = true});
  const order::Delivery event{
      .order = Order::total, .topic = "t", .name = "e", .payload = as_bytes(payload)};
  EXPECT_TRUE(admits({Stage::read, "7"}, event));
  EXPECT_FALSE(admits({Stage::sequence, "7"}, event));
  payload.back() = 'y';
  EXPECT_FALSE(admits({Stage::read, "7"}, event));
}

}  // namespace
}  // namespace starling::member
