#include "agent/api/http/event_stream.h"

#include "tests/agent/api/http/read_body.h"

namespace starling::agent {
namespace {

// A topic with three initial events. It exposes its output to the test.
class Three : public StreamTopic {
 public:
  Three(StreamOutput& out, StreamOutput*& kept) : out_(out), kept_(kept) { kept_ = &out; }
  ~Three() override { kept_ = nullptr; }
  bool send_initial_batch() override {
    out_.send("first", std::to_string(++count_));
    return count_ < 3;
  }

 private:
  StreamOutput& out_;
  StreamOutput*& kept_;
  int count_ = 0;
};

struct EventStreamFixture {
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  BacklogPool backlogs{log, 32U << 20, [](bool) { ADD_FAILURE(); }};
  EventStreams streams{loop, backlogs};
  HttpRoutes routes;
  StreamOutput* out = nullptr;
  EventStreamFixture() {
    streams.add(
        "three",
        [this](const HttpRequest& request,
               StreamOutput& to) -> std::expected<std::unique_ptr<StreamTopic>, std::string> {
          if (request.argument("bad") == "yes") return std::unexpected("bad is not good");
          return std::make_unique<Three>(to, out);
        });
    routes.add({.method = "GET",
                .path = "/s",
                .description = "",
                .handler = [this](const HttpRequest& request, const HttpDone& done) {
                  streams.open(request, done);
                }});
  }
};

TEST(EventStreams, UnreadStreamsStayWithinThePoolAndTheLargestMakesSpace) {
  EventStreamFixture f;
  std::vector<RecordedResponse> clients;
  const HandlerEvent event{.kind = HandlerEvent::Kind::user, .payload = std::string(100'000, 'x')};
  // Each stream fills its share, which shrinks with the number of streams.
  for (int events : {80, 80, 52, 40, 32, 26, 22, 20}) {
    clients.push_back(call_route(f.routes, "/s?topics=three"));
    while (events-- > 0) f.out->send_event(event);
    EXPECT_FALSE(f.backlogs.full());
  }
  EXPECT_EQ(f.backlogs.missed_by_clients, 0U);
  for (RecordedResponse& client : clients) client.read_available();
  EXPECT_EQ(std::ranges::count(clients, true, &RecordedResponse::ended), 1);
  EXPECT_FALSE(clients.back().ended);
}

TEST(EventStreams, IdleStreamsLeaveTheirShareToABusyOne) {
  EventStreamFixture f;
  std::vector<RecordedResponse> clients;
  for (int i = 0; i < 8; ++i) clients.push_back(call_route(f.routes, "/s?topics=three"));
  const HandlerEvent event{.kind = HandlerEvent::Kind::user, .payload = std::string(100'000, 'x')};
  for (int events = 0; events < 80; ++events) f.out->send_event(event);
  EXPECT_EQ(f.backlogs.missed_by_clients, 0U);
}

TEST(EventStreams, SendInitialStateThenChanges) {
  EventStreamFixture f;
  RecordedResponse stream = call_route(f.routes, "/s?topics=three");
  EXPECT_EQ(stream.type, "text/event-stream");
  EXPECT_FALSE(stream.ended);
  EXPECT_EQ(stream.body,
            "retry: 2000\n\nevent: first\ndata: 1\n\nevent: first\ndata: 2\n\nevent: first\ndata: "
            "3\n\n");
  stream.body.clear();
  f.out->send("update", "{}");
  stream.read_available();
  EXPECT_EQ(stream.body, "event: update\ndata: {}\n\n");
  EXPECT_EQ(f.streams.streams(), 1U);
  stream.rest.reset();
  EXPECT_EQ(f.streams.streams(), 0U);
  EXPECT_EQ(f.out, nullptr);
}

TEST(EventStreams, IgnoreDuplicateTopicNames) {
  EventStreamFixture f;
  const RecordedResponse once = call_route(f.routes, "/s?topics=three");
  EXPECT_EQ(call_route(f.routes, "/s?topics=three,three,three").body, once.body);
}

TEST(EventStreams, SlowClientReceivesReloadAndStreamEnds) {
  EventStreamFixture f;
  RecordedResponse stream = call_route(f.routes, "/s?topics=three");
  stream.body.clear();
  const std::string data(1000, 'x');
  for (int i = 0; i < 5000; ++i) f.out->send("update", data);
  EXPECT_FALSE(f.out->open());
  stream.read_available();
  EXPECT_EQ(stream.body, "event: reload\ndata: {}\n\n");
  EXPECT_TRUE(stream.ended);
}

TEST(EventStreams, RejectInvalidTopicsAndExcessStreams) {
  EventStreamFixture f;
  EXPECT_EQ(call_route(f.routes, "/s").status, 400U);
  const RecordedResponse other = call_route(f.routes, "/s?topics=three,other");
  EXPECT_EQ(other.status, 400U);
  EXPECT_NE(other.body.find("a comma-separated list of three"), std::string::npos) << other.body;
  EXPECT_EQ(call_route(f.routes, "/s?topics=three&bad=yes").body,
            "{\"error\": \"bad is not good\"}\n");
  std::vector<RecordedResponse> open;
  for (std::size_t i = 0; i < EventStreams::streams_max; ++i) {
    open.push_back(call_route(f.routes, "/s?topics=three"));
    EXPECT_EQ(open.back().status, 200U);
  }
  EXPECT_EQ(call_route(f.routes, "/s?topics=three").status, 503U);
}

TEST(EventStreams, OverflowOfUserEventsEndsInGapWithExactCount) {
  EventStreamFixture f;
  RecordedResponse stream = call_route(f.routes, "/s?topics=three");
  const std::string data(100'000, 'x');
  for (int i = 0; i < 200; ++i)
    f.out->send_event({.kind = HandlerEvent::Kind::user, .payload = data});
  const std::size_t sent = 200 - f.backlogs.missed_by_clients;
  f.out->send_event({.kind = HandlerEvent::Kind::gap, .name = "b", .missed = 7});
  f.out->send("other", "{}");
  ASSERT_LT(sent, 200U);
  stream.body.clear();
  stream.read_available();
  EXPECT_FALSE(stream.ended);
  EXPECT_EQ(std::ranges::count(stream.body, 'x'), sent * data.size());
  EXPECT_TRUE(stream.body.ends_with(
      fmt::format("event: gap\ndata: {{\"sender\": \"\", \"count\": {}, \"type\": \"user\"}}\n\n",
                  207 - sent)));
}

TEST(EventStreams, ReloadCompletesPartlySentUserEvent) {
  EventStreamFixture f;
  RecordedResponse stream = call_route(f.routes, "/s?topics=three");
  const std::string data(150'000, 'x');
  for (const std::string& payload : {data, std::string("dropped")})
    f.out->send_event({.kind = HandlerEvent::Kind::user, .payload = payload});
  stream.body.clear();
  stream.rest->read(stream.body);
  ASSERT_LT(stream.body.size(), data.size());
  f.out->end_with_reload();
  stream.read_available();
  EXPECT_TRUE(stream.body.ends_with(data + "\"}\n\nevent: reload\ndata: {}\n\n"));
}

}  // namespace
}  // namespace starling::agent
