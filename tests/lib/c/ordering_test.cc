#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

// Total order needs an agent; the conformance checks in tests/interop cover it.
TEST_F(Cluster, SubscriptionReplaysMoreThanItReadsAhead) {
  const Config first = config("a", 1), second = config("b", 2);
  for (const Config& each : {first, second}) starling_config_enable_ordering(each.get());
  Program &a = start(1, first), &b = start(2, second), &plain = start("c", 3);
  join(b, 1);
  join(plain, 1);
  run(3000);
  starling_publish_options options{
      .size = sizeof options, .topic = "t", .order = STARLING_ORDER_CAUSAL};
  EXPECT_EQ(starling_publish(plain.node, "x", "", 0, &options), STARLING_EUNSUPPORTED);
  const std::string payload(300'000, 'x');
  std::vector<std::string> ids, replayed;
  for (int i = 0; i < 8; ++i) {
    ids.push_back(
        finish(a, starling_publish(a.node, "x", payload.data(), payload.size(), &options)).id);
  }
  run(1000);
  const starling_subscription oldest{.size = sizeof oldest, .topic = "t", .after = "oldest"};
  const starling_request subscription = starling_subscribe(b.node, &oldest);
  starling_counters(b.node);
  run(1);
  EXPECT_EQ(b.reported.back().kind, STARLING_ORDERED_EVENT)
      << "the replay must not delay other work";
  for (const ReportedEvent& each : all(b, STARLING_ORDERED_EVENT)) replayed.push_back(each.id);
  EXPECT_EQ(replayed, ids);
  EXPECT_EQ(all(b, STARLING_USER_EVENT).at(7).flags, 0u);
  EXPECT_EQ(all(plain, STARLING_USER_EVENT).at(7).flags, STARLING_EVENT_UNORDERED);
  EXPECT_EQ(all(plain, STARLING_USER_EVENT).at(7).id, ids[7]);
  starling_unsubscribe(b.node, subscription);
  EXPECT_EQ(finish(b, subscription).result, STARLING_OK);
  options.order = STARLING_ORDER_TOTAL;
  EXPECT_EQ(finish(a, starling_publish(a.node, "x", "", 0, &options)).result, STARLING_EFAILED);
}

}  // namespace
}  // namespace starling::test
