#include <gtest/gtest.h>

#include "tests/agent/api/rpc/session/fixture.h"

namespace starling::agent {
namespace {

// Queues up to `space` events, which the test completes through `sender`.
struct QueueingBackend : FakeBackend {
  std::size_t space = 100, flushes = 0, payload_bytes = 0;
  bool permits = true;
  std::shared_ptr<EventSender> sender;

  EventAdmission submit_event(const EventView& event,
                              const std::shared_ptr<EventSender>& from) override {
    sender = from;
    if (event.name == "invalid") return {EventAdmission::Status::finished, "no"};
    if (space == 0) return {EventAdmission::Status::full};
    --space;
    payload_bytes = event.payload.size();
    record("event", event.name);
    return {};
  }
  void flush_events() override { ++flushes; }
  std::shared_ptr<void> permit_large_request(const std::shared_ptr<EventSender>& from) override {
    sender = from;
    return permits ? FakeBackend::permit_large_request(from) : nullptr;
  }
};

template <class Body>
std::string request_bytes(std::string command, std::uint64_t sequence, const Body& body) {
  std::string bytes;
  append(bytes, RequestHeader{.command = std::move(command), .sequence = sequence});
  append(bytes, body);
  return bytes;
}

std::string event_bytes(std::uint64_t sequence, std::string name, std::size_t payload_bytes = 1) {
  return request_bytes(
      "event", sequence,
      EventRequest{.name = std::move(name), .payload = std::string(payload_bytes, 'x')});
}

struct PipelineFixture {
  QueueingBackend backend;
  RpcAccess access;
  std::shared_ptr<RpcSession> session =
      std::make_shared<RpcSession>(backend, access, "peer", [] {});

  PipelineFixture() {
    session->receive(request_bytes("handshake", 0, HandshakeRequest{.version = 1}));
    take();
  }
  void receive(std::string_view bytes) {
    session->receive(bytes);
    while (session->unfinished()) session->continue_work();
  }
  std::string take() {
    std::string out(session->output());
    session->sent(out.size());
    while (session->unfinished()) session->continue_work();
    return out;
  }
};

TEST(RpcSessionEvents, PipelinedEventsAreAnsweredInOrderBeforeOtherRequests) {
  PipelineFixture f;
  f.receive(event_bytes(5, "a") + event_bytes(6, "b") + event_bytes(2, "c") +
            event_bytes(3, "invalid") + event_bytes(4, "d") +
            request_bytes("force-leave", 7, ForceLeaveRequest{.node = "n"}));
  EXPECT_EQ(f.backend.asked, (std::vector<std::string>{"event a", "event b", "event c"}));
  EXPECT_EQ(f.backend.flushes, 1U);
  EXPECT_TRUE(f.session->busy());
  f.backend.sender->on_done("", "");
  f.backend.sender->on_done("too large", "");
  f.backend.sender->on_done("", "not for Serf");
  std::string warned;
  append(warned, ResponseHeader{.error = "", .sequence = 2, .warning = "not for Serf"});
  EXPECT_EQ(f.take(), header("", 5) + header("too large", 6) + warned);
  EXPECT_EQ(f.take(), header("no", 3));
  EXPECT_EQ(f.backend.asked.back(), "event d");
  f.backend.sender->on_done("", "");
  EXPECT_EQ(f.take(), header("", 4));
  EXPECT_EQ(f.take(), header("", 7));
}

TEST(RpcSessionEvents, FullBackendStopsReadingUntilItHasSpace) {
  PipelineFixture f;
  f.backend.space = 1;
  f.receive(event_bytes(1, "a") + event_bytes(2, "b"));
  EXPECT_TRUE(f.session->busy());
  EXPECT_FALSE(f.session->has_partial_request());
  f.backend.space = 1;
  f.backend.sender->on_space();
  EXPECT_FALSE(f.session->busy());
  EXPECT_EQ(f.backend.asked, (std::vector<std::string>{"event a", "event b"}));
  f.session.reset();
  f.backend.sender->on_done("", "");  // the client has disconnected
  f.backend.sender->on_space();
}

TEST(RpcSessionEvents, LargeEventWaitsForPermitAndIsBounded) {
  PipelineFixture f;
  f.backend.permits = false;
  const std::string large = event_bytes(1, "large", 16U << 20);
  f.receive(large.substr(0, 2U << 20));
  EXPECT_TRUE(f.session->busy());
  f.backend.permits = true;
  f.backend.sender->on_space();
  EXPECT_FALSE(f.session->busy());
  f.receive(large.substr(2U << 20));
  EXPECT_EQ(f.backend.payload_bytes, 16U << 20);
  f.receive(event_bytes(2, "larger", 17U << 20));
  EXPECT_FALSE(f.session->closing()) << "the first event is still pending";
  f.backend.sender->on_done("", "");
  EXPECT_TRUE(f.session->closing());
  EXPECT_EQ(f.take(), header("", 1));
}

TEST(RpcSessionEvents, PayloadMayBeArrayOfIntegers) {
  PipelineFixture f;
  std::string bytes;
  append(bytes, RequestHeader{.command = "event", .sequence = 1});
  f.receive(bytes +
            "\x92\xa1"
            "a"
            "\x93\x01\x02\x03");
  EXPECT_EQ(f.backend.payload_bytes, 3U);
}

TEST(RpcSessionEvents, LagSlowsSendersAndOverflowEndsInExactGap) {
  PipelineFixture f;
  f.receive(request_bytes("stream", 9, StreamRequest{.type = "user"}));
  f.take();
  const HandlerEvent event{.kind = HandlerEvent::Kind::user, .payload = std::string(100'000, 'x')};
  std::string record = header("", 9);
  append(record, UserEventRecord{.payload = event.payload});
  f.session->publish(event, false);
  EXPECT_FALSE(f.backend.consumer_lags);
  for (int i = 1; i < 10; ++i) f.session->publish(event, false);
  EXPECT_TRUE(f.backend.consumer_lags);
  for (int i = 10; i < 200; ++i) f.session->publish(event, false);
  EXPECT_FALSE(f.backend.consumer_lags);
  const std::string received = f.take();
  EXPECT_TRUE(received.starts_with(record));
  const std::uint64_t missed = 200 - received.size() / record.size();
  std::string gap = header("", 9);
  append(gap, MissedRecord{.count = missed});
  EXPECT_EQ(f.take(), gap);
  EXPECT_EQ(f.backend.consumers.missed_by_clients, missed);
}

}  // namespace
}  // namespace starling::agent
