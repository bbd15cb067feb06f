#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/agent/api/rpc/session/fixture.h"

namespace starling::agent {
namespace {

std::string publish_bytes(std::uint64_t sequence, const PublishRequest& request) {
  std::string bytes;
  append(bytes, RequestHeader{.command = "publish", .sequence = sequence});
  append(bytes, request);
  return bytes;
}

// Merges each header with the body that follows it.
std::vector<nlohmann::json> merged_messages(std::string_view bytes) {
  std::vector<nlohmann::json> messages;
  while (!bytes.empty()) {
    const std::size_t size = ValueScanner().scan(as_bytes(bytes)).value();
    const nlohmann::json value = nlohmann::json::from_msgpack(bytes.substr(0, size));
    bytes.remove_prefix(size);
    if (value.contains("Seq")) messages.emplace_back();
    messages.back().update(value);
  }
  return messages;
}

struct OrderedSessionFixture : RpcSessionFixture {
  OrderedSessionFixture() { greet(); }
  std::vector<nlohmann::json> settle() {
    backend.member.settle();
    return merged_messages(take());
  }
  // Returns another client of the same backend.
  std::shared_ptr<RpcSession> connect() {
    const auto first =
        std::exchange(session, std::make_shared<RpcSession>(backend, access, "", [] {}));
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
      backend.member.settle();
    }
  }
};

TEST(RpcSessionOrdered, PendingPublishDelaysNoOtherRequest) {
  OrderedSessionFixture f;
  f.backend.member.serf_members_missed = 2;
  const auto immediate = merged_messages(f.ask(publish_bytes(1, {.name = "a", .order = "fifo"}) +
                                               publish_bytes(2, {.name = "b", .order = "sorted"}) +
                                               publish_bytes(3, {.name = "c", .order = "causal"})));
  ASSERT_EQ(immediate.size(), 1U);
  EXPECT_EQ(immediate[0]["Seq"], 2);
  EXPECT_NE(immediate[0]["Error"], "");
  EXPECT_EQ(immediate[0]["Id"], "") << "an error has a body too";
  EXPECT_EQ(f.request("stop", StopRequest{}), header("", 9));
  const auto later = f.settle();
  ASSERT_EQ(later.size(), 2U);
  EXPECT_EQ(later[0]["Seq"], 1);
  EXPECT_TRUE(later[0].contains("Warning"));
  EXPECT_EQ(later[1]["Seq"], 3);
  EXPECT_EQ(later[1]["Order"], "causal");
}

TEST(RpcSessionOrdered, ClosesAfterTheLastOutcomeAndMayEndBeforeIt) {
  OrderedSessionFixture f;
  f.ask(publish_bytes(1, {.name = "a", .order = "fifo"}));
  f.connect()->receive(publish_bytes(1, {.name = "b", .order = "fifo"}));
  f.session->end_input();
  EXPECT_FALSE(f.session->closing());
  EXPECT_EQ(f.settle().size(), 1U);
  EXPECT_TRUE(f.session->closing());
}

// The requests exceed request_bytes_max, so they also need the permit.
TEST(RpcSessionOrdered, StopsReadingWithoutSpaceAndThenTakesTurns) {
  OrderedSessionFixture f;
  const auto other = f.connect();
  const auto consumer = f.backend.ordering().subscribe(order_now(), {}).value();
  const std::string large(5U << 20, 'x');
  for (const char* name : {"1", "2", "4"}) {
    f.ask(publish_bytes(1, {.name = name, .payload = large, .order = "fifo"}));
  }
  other->receive(publish_bytes(1, {.name = "3", .order = "fifo"}));
  EXPECT_TRUE(f.session->busy() && other->busy());
  std::string names;
  for (int i = 0; i < 3; ++i) {
    f.settle();
    while (const order::Delivery* delivery = consumer->next()) names += delivery->name;
  }
  EXPECT_EQ(names, "1234");
  EXPECT_FALSE(f.session->busy() || other->busy());
}

TEST(RpcSessionOrdered, FollowerThatDoesNotReadSlowsSendersAndLosesNoEvent) {
  OrderedSessionFixture f;
  f.request("follow", FollowRequest{});
  f.settle();
  f.publish_numbered(120, 100'000);
  EXPECT_LT(f.session->output().size(), Backlog::lag_bytes + 101'000);
  EXPECT_TRUE(f.backend.consumer_lags);
  int next = 0;
  while (!f.session->output().empty()) {
    for (const nlohmann::json& record : f.settle()) {
      if (record["Event"] == "progress") continue;
      EXPECT_EQ(record["Name"], std::to_string(next++));
    }
  }
  EXPECT_EQ(next, 120);
  EXPECT_FALSE(f.backend.consumer_lags);
}

TEST(RpcSessionOrdered, ReplayDoesNotSlowSenders) {
  OrderedSessionFixture f;
  f.publish_numbered(20, 100'000);
  f.request("follow", FollowRequest{.after = "oldest"});
  f.backend.member.settle();
  EXPECT_GE(f.session->output().size(), Backlog::lag_bytes);
  EXPECT_FALSE(f.backend.consumer_lags);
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
