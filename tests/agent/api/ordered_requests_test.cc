#include "agent/api/ordered_requests.h"

#include <gtest/gtest.h>

#include "tests/agent/lone_member.h"

namespace starling::agent {
namespace {

TEST(OrderedRequests, PublicationNeedsKnownOrderAndNoStopRule) {
  EXPECT_EQ(publication_of({.order = "total", .gossip = "auto", .client_id = "k"})->client_id, "k");
  for (const char* order : {"", "none", "sorted"}) {
    EXPECT_TRUE(publication_of({.order = order}).error().starts_with("unknown order")) << order;
  }
  EXPECT_EQ(publication_of({.order = "fifo", .gossip = "count"}).error(),
            "an ordered event cannot have a stop rule");
  EXPECT_FALSE(publication_of({.order = "total", .timeout_ns = -1}));
}

TEST(OrderedRequests, IdIsPositionOrTimestamp) {
  const PublishResult total =
      result_of({.order = Order::total, .position = {2, 7}, .duplicate = true});
  EXPECT_EQ(total.published.id, "2-7");
  EXPECT_TRUE(total.published.verified && total.published.duplicate);
  const PublishResult fifo =
      result_of({.order = Order::fifo, .timestamp = 16, .serf_members_missed = 2});
  EXPECT_EQ(fifo.published.id, "16");
  EXPECT_FALSE(fifo.published.verified);
  EXPECT_EQ(fifo.warning, "Serf members will not receive the event: members=2");
}

TEST(OrderedRequests, UncertainFailureSaysThatTheEventMayBeDelivered) {
  EXPECT_EQ(result_of({.error = "refused"}).error, "refused");
  const PublishResult result = result_of({.error = "timed out", .uncertain = true});
  EXPECT_EQ(result.error, "timed out; the event may still be delivered");
  EXPECT_TRUE(result.published.uncertain);
}

TEST(OrderedRequests, SubscriptionStartsAtNextOldestOrCursor) {
  EXPECT_FALSE(subscription_of({})->oldest || subscription_of({})->after);
  EXPECT_TRUE(subscription_of({.after = "oldest"})->oldest);
  EXPECT_EQ(subscription_of({.after = "2-7"})->after,
            (order::Cursor{{order::GroupId::all, {2, 7}}}));
  EXPECT_FALSE(subscription_of({.after = "1766000000123456"}));
}

TEST(OrderedRequests, CommitNeedsEitherCursorOrDeletion) {
  LoneMember member;
  for (const CommitRequest& request : {CommitRequest{.consumer = "c"},
                                       {.consumer = "c", .cursor = "1-1", .remove = true},
                                       {.consumer = "c", .cursor = "x"}}) {
    EXPECT_FALSE(commit(member.ordering, request, nullptr, 0)) << request.cursor;
  }
}

TEST(OrderedRequests, SkipFailsIfNoConsumerWaits) {
  LoneMember member;
  EXPECT_TRUE(list_topics(member.ordering, {}));
  EXPECT_EQ(list_topics(member.ordering, {.skip = "web"}).error(),
            "no events are missing in total order topic \"web\"");
}

}  // namespace
}  // namespace starling::agent
