#include "node/member/services/order_service.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

struct CountedOutcomes final : order::OutcomeListener {
  void on_outcome(std::uint64_t, const order::Outcome& outcome) override {
    if (outcome.error.empty()) ++succeeded;
  }
  int succeeded = 0;
};

TEST(OrderService, PeerDeliversCausalEventsInOrderUnderLoss) {
  MemberFixture a("a"), b("b");
  std::string delivered;
  OrderService sender(a.member(), {.self = "a", .seed = 1}, {});
  OrderService receiver(
      b.member(), {.self = "b", .seed = 2},
      {.deliver = [&](const order::Delivery& delivery) { delivered += delivery.name; }});
  b.event_hook = [](const Event& event) { EXPECT_EQ(event.as<events::User>(), nullptr); };
  ASSERT_EQ(b.join(a), "");
  a.run_for(5s);
  a.world.network().conditions().loss = 0.2;
  const auto outcomes = std::make_shared<CountedOutcomes>();
  for (const char* name : {"1", "2", "3", "4", "5"}) {
    ASSERT_TRUE(sender.ordering().publish(sender.now(), {.order = Order::causal, .name = name},
                                          outcomes, 0));
    a.run_for(5ms);
  }
  a.run_for(10s);
  EXPECT_EQ(delivered, "12345");
  EXPECT_EQ(outcomes->succeeded, 5);
}

}  // namespace
}  // namespace starling::member
