#include <gtest/gtest.h>

#include "tests/agent/api/rpc/session/fixture.h"

namespace starling::agent {
namespace {

std::string event_bytes(std::uint64_t sequence, std::string name, std::size_t payload_bytes = 1) {
  return request_bytes("event", sequence,
                       EventRequest{.name = std::move(name),
                                    .payload = std::string(payload_bytes, 'x'),
                                    .starling_only = true});
}

struct PipelineFixture : RpcSessionFixture {
  PipelineFixture() { greet(); }
};

TEST(RpcSessionEvents, PipelinedEventsAreAnsweredInOrderBeforeOtherRequests) {
  PipelineFixture f;
  // The engine refuses the second event, and the backend the fourth.
  EXPECT_EQ(
      f.send(event_bytes(5, "a") + event_bytes(6, std::string(20'000, 'b')) + event_bytes(2, "c") +
             request_bytes("event", 3, EventRequest{.name = "e", .gossip = "nonsense"}) +
             event_bytes(4, "d") + request_bytes("stop", 7, StopRequest{})),
      "");
  EXPECT_TRUE(f.session->busy());
  std::string results;
  for (const nlohmann::json& response : merged_messages(f.await_output()))
    results += response["Seq"].dump() + (response["Error"] == "" ? " " : "! ");
  EXPECT_EQ(results, "5 6! 2 3! 4 7 ");
  EXPECT_EQ(f.await_events(3), (StartedBackend::Names{"a", "c", "d"}));
}

TEST(RpcSessionEvents, FullBackendStopsReadingUntilItHasSpace) {
  PipelineFixture f;
  const auto fill = [&] {
    std::string responses;
    for (std::uint64_t i = 0; i < 40 && !f.session->busy(); ++i) {
      f.send(event_bytes(i, "e", 1'000'000));
      responses += header("", i);
    }
    EXPECT_TRUE(f.session->busy());
    EXPECT_FALSE(f.session->has_partial_request());
    return responses;
  };
  const std::string responses = fill();
  EXPECT_EQ(f.await_output(), responses);
  fill();
  f.session.reset();
  EXPECT_TRUE(f.run_until([&] { return !f.events_pending(); }));
}

TEST(RpcSessionEvents, LargeEventWaitsForPermitAndIsBounded) {
  PipelineFixture f;
  std::vector<std::shared_ptr<void>> permits(member::EventQueue::large_requests_max);
  for (auto& permit : permits) permit = f.service.permit_large_request(nullptr);
  const std::string large = event_bytes(1, "large", 16U << 20);
  f.send(large.substr(0, 2U << 20));
  EXPECT_TRUE(f.session->busy());
  permits.clear();
  EXPECT_EQ(f.await_output(), "");
  f.send(large.substr(2U << 20));
  f.send(event_bytes(2, "larger", 17U << 20));
  EXPECT_FALSE(f.session->closing()) << "the first event is still pending";
  EXPECT_EQ(f.await_output(), header("", 1));
  EXPECT_TRUE(f.session->closing());
}

TEST(RpcSessionEvents, PayloadMayBeArrayOfIntegers) {
  PipelineFixture f;
  std::string bytes;
  append(bytes, RequestHeader{.command = "event", .sequence = 1});
  std::string payload;
  f.on_event = [&](const Event& event) {
    if (const auto* user = event.as<events::User>()) payload = as_text(user->payload);
  };
  f.ask(bytes +
        "\x92\xa1"
        "a"
        "\x93\x01\x02\x03");
  EXPECT_TRUE(f.run_until([&] { return payload == "\x01\x02\x03"; }));
}

TEST(RpcSessionEvents, LagSlowsSendersAndOverflowEndsInExactGap) {
  PipelineFixture f;
  f.request("stream", StreamRequest{.type = "user"});
  const HandlerEvent event{.kind = HandlerEvent::Kind::user, .payload = std::string(100'000, 'x')};
  std::string record = header("", 9);
  append(record, UserEventRecord{.payload = event.payload});
  f.session->publish(event, false);
  EXPECT_FALSE(f.service.backlogs().lags());
  for (int i = 1; i < 10; ++i) f.session->publish(event, false);
  EXPECT_TRUE(f.service.backlogs().lags());
  for (int i = 10; i < 200; ++i) f.session->publish(event, false);
  EXPECT_FALSE(f.service.backlogs().lags());
  const std::string received = f.take();
  EXPECT_TRUE(received.starts_with(record));
  const std::uint64_t missed = 200 - received.size() / record.size();
  std::string gap = header("", 9);
  append(gap, MissedRecord{.count = missed});
  EXPECT_EQ(f.take(), gap);
  EXPECT_EQ(f.service.backlogs().missed_by_clients, missed);
}

}  // namespace
}  // namespace starling::agent
