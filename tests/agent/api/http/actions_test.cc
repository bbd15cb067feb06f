#include "agent/api/http/actions.h"

#include "tests/agent/api/http/read_body.h"
#include "tests/agent/small_backend.h"

namespace starling::agent {
namespace {

struct ActionsFixture {
  FakeBackend plain;
  HttpRoutes routes;
  mutable EventLoop loop;
  explicit ActionsFixture(FakeBackend* backend = nullptr) {
    add_actions(routes, backend == nullptr ? plain : *backend, loop, std::chrono::milliseconds(1));
  }
  RecordedResponse post(std::string_view path, std::string body) const {
    HttpRequest request;
    request.method = "POST";
    request.body = std::move(body);
    return call_route(routes, path, std::move(request));
  }
};

TEST(Actions, AllRequireToken) {
  const ActionsFixture f;
  for (const HttpRoute& route : f.routes.all())
    EXPECT_EQ(route.privilege == Privilege::admin, route.method == "POST");
}

TEST(Actions, ForwardCommandsToBackend) {
  ActionsFixture f;
  EXPECT_EQ(f.post("/v1/event", R"({"name": "deploy", "payload": "v1"})").body, "{}\n");
  EXPECT_EQ(f.post("/v1/join", R"({"addresses": ["a", "b"]})").body, "{\"reached\":2}\n");
  EXPECT_EQ(f.post("/v1/force-leave", R"({"node": "x"})").status, 200U);
  EXPECT_EQ(f.post("/v1/tags", R"({"set": {"a": "b"}, "delete": ["c"]})").status, 200U);
  EXPECT_EQ(f.post("/v1/leave", "").status, 200U);
  EXPECT_EQ(f.plain.asked, (std::vector<std::string>{"event deploy", "join 2", "force-leave x"}));
}

TEST(Actions, QueryStreamsResponsesWithBoundedBuffer) {
  ActionsFixture f;
  struct Slow : FakeBackend {
    QueryCallbacks open;
    QueryTicket send_query(const QueryRequest&, QueryCallbacks callbacks, Done done) override {
      open = std::move(callbacks);
      done("");
      return 7;
    }
  } slow;
  const ActionsFixture g(&slow);
  RecordedResponse response = g.post("/v1/query", R"({"name": "load", "timeout": "2s"})");
  EXPECT_FALSE(response.ended);
  while (response.body.empty()) {  // wait for the keepalive that detects a disconnected client
    g.loop.run_once(std::chrono::seconds(1));
    response.read_available();
  }
  EXPECT_EQ(response.body, " ");
  response.body.clear();
  slow.open.on_ack("a");
  slow.open.on_response("a", "0.5");
  response.read_available();
  EXPECT_EQ(response.body, "{\"ack\": \"a\"}\n{\"response\": \"a\", \"payload\": \"0.5\"}\n");
  slow.open.on_done();
  response.read_available();
  EXPECT_TRUE(response.body.ends_with("{\"done\": true}\n"));
  EXPECT_TRUE(response.ended);
  EXPECT_TRUE(slow.asked.empty());

  response = g.post("/v1/query", R"({"name": "load"})");
  const std::string payload(1000, 'x');
  constexpr int responses = 5000;
  for (int i = 0; i < responses; ++i) slow.open.on_response("a", payload);
  slow.open.on_done();
  response.read_available();
  EXPECT_LT(response.body.size(), std::size_t{1} << 21)
      << "the buffer for a slow client is bounded";
  const auto lines = std::ranges::count(response.body, '\n');
  EXPECT_TRUE(response.body.ends_with(
      "{\"done\": true, \"lost\": " + std::to_string(responses - lines + 1) + "}\n"));
  slow.asked.clear();
  g.post("/v1/query", R"({"name": "load"})");  // the client disconnects immediately
  EXPECT_EQ(slow.asked, std::vector<std::string>{"forget 7"});
  slow.open.on_response("a", "too late");
}

TEST(Actions, MapErrorsToStatusCodes) {
  struct Refusing : FakeBackend {
    Error error;
    EventAdmission submit_event(const EventView&, const std::shared_ptr<EventSender>&) override {
      return {EventAdmission::Status::finished, error};
    }
  } backend;
  const ActionsFixture f(&backend);
  for (const char* const body :
       {"", "x", "[]", "{}", R"({"name": 1})", R"({"name": "a", "coalesce": "x"})",
        R"({"name": "a", "other": 1})", "\xff", R"({"name": "a")"}) {
    EXPECT_EQ(f.post("/v1/event", body).status, 400U) << body;
  }
  EXPECT_EQ(f.post("/v1/query", R"({"name": "a", "timeout": "soon"})").status, 400U);
  EXPECT_EQ(f.post("/v1/join", R"({"addresses": "a"})").status, 400U);
  EXPECT_EQ(f.post("/v1/tags", R"({"set": {"a": 1}})").status, 400U);
  EXPECT_TRUE(backend.asked.empty());
  backend.error = "Leave already in progress";
  EXPECT_EQ(f.post("/v1/event", R"({"name": "a"})").status, 409U);
  backend.error = "no member is called timeout-1";
  EXPECT_EQ(f.post("/v1/event", R"({"name": "a"})").status, 409U);
  using enum ErrorCode;
  for (const auto& [code, status] : std::map<ErrorCode, unsigned>{{invalid, 400},
                                                                  {denied, 403},
                                                                  {not_found, 404},
                                                                  {stopped, 503},
                                                                  {timeout, 504},
                                                                  {not_saved, 507}}) {
    backend.error = {code, "text"};
    EXPECT_EQ(f.post("/v1/event", R"({"name": "a"})").status, status);
  }
  EXPECT_EQ(f.post("/v1/event", std::string(60'000, '[')).status, 400U);
}

}  // namespace
}  // namespace starling::agent
