#include "agent/api/http/actions.h"

#include "tests/agent/api/http/read_body.h"
#include "tests/agent/api/server_fixture.h"

namespace starling::agent {
namespace {

struct ActionsFixture : StartedBackend {
  HttpRoutes routes;
  explicit ActionsFixture(const EngineFixtureOptions& options = {}) : StartedBackend(options) {
    add_actions(routes, service, loop, std::chrono::milliseconds(1));
  }
  // Reads until the body has `text`.
  bool receives(RecordedResponse& response, std::string_view text) {
    return run_until([&] {
      response.read_available();
      return response.body.contains(text);
    });
  }
  RecordedResponse post(std::string_view path, std::string body) {
    HttpRequest request;
    request.method = "POST";
    request.body = std::move(body);
    return call_route(routes, path, std::move(request), &loop);
  }
};

TEST(Actions, AllRequireToken) {
  const ActionsFixture f;
  for (const HttpRoute& route : f.routes.all())
    EXPECT_EQ(route.privilege == Privilege::admin, route.method == "POST");
}

TEST(Actions, ChangeTheNode) {
  ActionsFixture f;
  EXPECT_EQ(f.post("/v1/event", R"({"name": "deploy", "payload": "v1"})").body, "{}\n");
  EXPECT_EQ(f.await_events(1), StartedBackend::Names{"deploy"});
  EXPECT_EQ(f.post("/v1/join", R"({"addresses": [")" + f.gossip_address() + R"("]})").body,
            "{\"reached\":1}\n");
  EXPECT_EQ(f.post("/v1/force-leave", R"({"node": "x"})").status, 200U);
  EXPECT_EQ(f.post("/v1/tags", R"({"set": {"a": "b"}, "delete": ["role"]})").status, 200U);
  EXPECT_EQ(f.service.tags(), (Tags{{"a", "b"}}));
  EXPECT_EQ(f.post("/v1/leave", "").status, 200U);
  EXPECT_TRUE(f.node.has_left());
  EXPECT_EQ(f.post("/v1/event", R"({"name": "late"})").status, 503U);
}

TEST(Actions, QueryStreamsResponsesUntilItsClientDisconnects) {
  ActionsFixture f;
  RecordedResponse response = f.post("/v1/query", R"({"name": "load", "timeout": "1m"})");
  EXPECT_TRUE(f.receives(response, "{\"ack\": \"a\"}\n ")) << "a keepalive follows";
  EXPECT_FALSE(response.ended);
  f.service.respond_to_query(f.await_query(), "0.5", [](const Error&) {});
  EXPECT_TRUE(f.receives(response, "{\"response\": \"a\", \"payload\": \"0.5\"}\n"));
  EXPECT_TRUE(f.receives(response, "{\"done\": true}\n"));
  EXPECT_TRUE(response.ended);

  response = f.post("/v1/query", R"({"name": "load", "timeout": "1m"})");
  EXPECT_EQ(f.open_queries(), 1U);
  response = {};
  EXPECT_EQ(f.open_queries(), 0U);
}

TEST(Actions, QueryCountsTheResponsesThatASlowClientLoses) {
  constexpr std::size_t responses = 250;
  EngineFixtureOptions options{.hosted_max = 256, .members_max = 256};
  for (std::size_t i = 1; i < responses; ++i) options.hosted.push_back({.name = std::to_string(i)});
  ActionsFixture f(options);
  RecordedResponse response = f.post("/v1/query", R"({"name": "load", "timeout": "1m"})");
  const std::uint64_t query = f.await_query();
  const std::string payload(900, '\x01');  // six times as long in JSON
  // The local member responds last, because that ends the query.
  for (std::size_t i = 0, sent = 0; i < responses; ++i) {
    f.engine->member().queries().respond(
        query, payload, [&](const Error&) { ++sent; },
        i + 1 == responses ? "" : std::to_string(i + 1));
    ASSERT_TRUE(f.run_until([&] { return sent > i; }));
  }
  ASSERT_TRUE(f.run_until([&] { return f.open_queries() == 0; }));
  response.read_available();
  EXPECT_LT(response.body.size(), 1'100'000U);
  const auto received =
      static_cast<std::size_t>(std::ranges::count(response.body, '\\')) / payload.size();
  EXPECT_TRUE(response.body.ends_with(
      "{\"done\": true, \"lost\": " + std::to_string(responses - received) + "}\n"));
}

TEST(Actions, MapErrorsToStatusCodes) {
  ActionsFixture f;
  for (const char* const body :
       {"", "x", "[]", "{}", R"({"name": 1})", R"({"name": "a", "coalesce": "x"})",
        R"({"name": "a", "other": 1})", "\xff", R"({"name": "a")"}) {
    EXPECT_EQ(f.post("/v1/event", body).status, 400U) << body;
  }
  EXPECT_EQ(f.post("/v1/query", R"({"name": "a", "timeout": "soon"})").status, 400U);
  EXPECT_EQ(f.post("/v1/join", R"({"addresses": "a"})").status, 400U);
  EXPECT_EQ(f.post("/v1/tags", R"({"set": {"a": 1}})").status, 400U);
  EXPECT_EQ(f.post("/v1/event", R"({"name": "a", "gossip": "nonsense"})").status, 400U);
  EXPECT_EQ(f.post("/v1/maintenance", R"({"service": "x", "enable": true})").status, 404U);
  EXPECT_TRUE(f.delivered.empty());
  EXPECT_EQ(http_error(Error("no member is called timeout-1")).status, 409U);
  using enum ErrorCode;
  for (const auto& [code, status] : std::map<ErrorCode, unsigned>{{invalid, 400},
                                                                  {denied, 403},
                                                                  {not_found, 404},
                                                                  {stopped, 503},
                                                                  {timeout, 504},
                                                                  {not_saved, 507}}) {
    EXPECT_EQ(http_error(Error(code, "text")).status, status);
  }
  EXPECT_EQ(f.post("/v1/event", std::string(60'000, '[')).status, 400U);
}

}  // namespace
}  // namespace starling::agent
