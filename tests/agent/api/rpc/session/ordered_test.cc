#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/agent/api/rpc/session/fixture.h"

namespace starling::agent {
namespace {

std::string publish_bytes(std::uint64_t sequence, PublishRequest request) {
  request.starling_only = true;
  return request_bytes("publish", sequence, request);
}

struct OrderedSessionFixture : RpcSessionFixture {
  OrderedSessionFixture() { greet(); }
  std::vector<nlohmann::json> await_messages(std::size_t count) {
    std::string out;
    EXPECT_TRUE(run_until([&] { return merged_messages(out += take()).size() >= count; }));
    return merged_messages(out);
  }
  // Returns another client of the same backend.
  std::shared_ptr<RpcSession> connect() {
    const auto first =
        std::exchange(session, std::make_shared<RpcSession>(service, access, "", [] {}));
    greet();
    return std::exchange(session, first);
  }
  // Publishes events that are named by their numbers.
  void publish_numbered(int events, std::size_t payload_bytes) {
    const auto publisher = connect();
    const std::string payload(payload_bytes, 'x');
    for (int i = 0; i < events; ++i) {
      publisher->receive(
          publish_bytes(1, {.name = std::to_string(i), .payload = payload, .order = "fifo"}));
      ASSERT_TRUE(run_until([&] { return std::ssize(ordered) > i; }));
    }
  }
};

TEST(RpcSessionOrdered, PendingPublishDelaysNoOtherRequest) {
  OrderedSessionFixture f;
  const auto immediate =
      merged_messages(f.send(publish_bytes(1, {.name = "a", .order = "fifo"}) +
                             publish_bytes(2, {.name = "b", .order = "sorted"}) +
                             publish_bytes(3, {.name = "c", .order = "causal"})));
  ASSERT_EQ(immediate.size(), 1U);
  EXPECT_EQ(immediate[0]["Seq"], 2);
  EXPECT_NE(immediate[0]["Error"], "");
  EXPECT_EQ(immediate[0]["Id"], "") << "an error has a body too";
  EXPECT_EQ(f.send(request_bytes("stop", 9, StopRequest{})), header("", 9));
  const auto later = f.await_messages(2);
  ASSERT_EQ(later.size(), 2U);
  EXPECT_EQ(later[0]["Seq"], 1);
  EXPECT_EQ(later[1]["Seq"], 3);
  EXPECT_EQ(later[1]["Order"], "causal");
}

TEST(RpcSessionOrdered, ClosesAfterTheLastOutcomeAndMayEndBeforeIt) {
  OrderedSessionFixture f;
  f.send(publish_bytes(1, {.name = "a", .order = "fifo"}));
  f.connect()->receive(publish_bytes(1, {.name = "b", .order = "fifo"}));
  f.session->end_input();
  EXPECT_FALSE(f.session->closing());
  EXPECT_EQ(f.await_messages(1).size(), 1U);
  EXPECT_TRUE(f.session->closing());
}

// The requests exceed request_bytes_max, so they also need the permit.
TEST(RpcSessionOrdered, StopsReadingWithoutSpaceAndThenTakesTurns) {
  OrderedSessionFixture f;
  const auto other = f.connect();
  const auto consumer = f.service.ordering().subscribe(order_now(), {}).value();
  const std::string large(5U << 20, 'x');
  for (const char* name : {"1", "2", "4"}) {
    f.send(publish_bytes(1, {.name = name, .payload = large, .order = "fifo"}));
  }
  other->receive(publish_bytes(1, {.name = "3", .order = "fifo"}));
  EXPECT_TRUE(f.session->busy() && other->busy());
  std::string names;
  f.run_until([&] {
    f.take();
    while (const order::Delivery* delivery = consumer->next()) names += delivery->name;
    return names.size() >= 4;
  });
  EXPECT_EQ(names, "1234");
  EXPECT_FALSE(f.session->busy() || other->busy());
}

TEST(RpcSessionOrdered, FollowerThatDoesNotReadSlowsSendersAndLosesNoEvent) {
  OrderedSessionFixture f;
  f.request("follow", FollowRequest{});
  f.publish_numbered(120, 100'000);
  EXPECT_LT(f.session->output().size(), Backlog::lag_bytes + 101'000);
  EXPECT_TRUE(f.service.backlogs().lags());
  int next = 0;
  while (next < 120 && !HasFailure()) {
    for (const nlohmann::json& record : f.await_messages(1)) {
      if (record["Event"] == "progress") continue;
      EXPECT_EQ(record["Name"], std::to_string(next++));
    }
  }
  EXPECT_EQ(next, 120);
  EXPECT_FALSE(f.service.backlogs().lags());
}

TEST(RpcSessionOrdered, ReplayDoesNotSlowSenders) {
  OrderedSessionFixture f;
  f.publish_numbered(20, 100'000);
  f.send(request_bytes("follow", 9, FollowRequest{.after = "oldest"}));
  EXPECT_TRUE(f.run_until([&] { return f.session->output().size() >= Backlog::lag_bytes; }));
  EXPECT_FALSE(f.service.backlogs().lags());
}

TEST(RpcSessionOrdered, InvalidRequestsGetErrorsAndKeepTheConnection) {
  OrderedSessionFixture f;
  for (const std::string& response : {f.request("follow", FollowRequest{.after = "x"}),
                                      f.request("commit", CommitRequest{.consumer = "c"}),
                                      f.request("topics", TopicsRequest{.skip = "web"})}) {
    EXPECT_NE(merged_messages(response).at(0)["Error"], "");
  }
  EXPECT_FALSE(f.session->closing());
}

}  // namespace
}  // namespace starling::agent
