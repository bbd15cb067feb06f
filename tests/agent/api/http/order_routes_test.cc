#include "agent/api/http/order_routes.h"

#include <nlohmann/json.hpp>

#include "tests/agent/api/http/read_body.h"
#include "tests/agent/api/server_fixture.h"

namespace starling::agent {
namespace {

struct OrderRoutesFixture : StartedBackend {
  HttpRoutes routes;
  OrderRoutesFixture() { add_order_routes(routes, service, loop); }

  // For a request that is refused at once.
  unsigned status_of(std::string method, std::string_view url, std::string body = "") {
    HttpRequest request;
    request.method = std::move(method);
    request.body = std::move(body);
    return call_route(routes, url, std::move(request)).status;
  }
  // Publishes in FIFO order. The response's body is appended to `responses` later.
  void publish(std::string payload) {
    HttpRequest request;
    request.arguments = {
        {"name", "e"}, {"topic", "t"}, {"order", "fifo"}, {"starling_only", "true"}};
    request.body = std::move(payload);
    routes.find("POST", "/v1/publish").route->handler(request, [this](HttpResponse response) {
      responses.push_back(nlohmann::json::parse(response.body));
    });
  }
  // Waits until `count` publications are confirmed and delivered.
  void settle(std::size_t count) {
    EXPECT_TRUE(run_until([&] { return responses.size() == count && ordered.size() == count; }));
  }
  std::vector<nlohmann::json> responses;
};

// Returns the data of the `ordered` events in a stream.
std::vector<nlohmann::json> ordered_in(const std::string& stream) {
  constexpr std::string_view start = "event: ordered\ndata: ";
  std::vector<nlohmann::json> events;
  for (std::size_t at = 0; (at = stream.find(start, at)) != std::string::npos;) {
    at += start.size();
    events.push_back(nlohmann::json::parse(stream.substr(at, stream.find('\n', at) - at)));
  }
  return events;
}

TEST(OrderRoutes, WritesRequireToken) {
  const OrderRoutesFixture f;
  for (const HttpRoute& route : f.routes.all()) {
    EXPECT_EQ(route.privilege, route.method == "GET" ? Privilege::read : Privilege::admin);
  }
}

TEST(OrderRoutes, InvalidRequestsGet400) {
  OrderRoutesFixture f;
  for (const std::string query :
       {"order=fifo", "name=e", "name=e&order=sorted", "name=e&order=total&clientid=1",
        "name=e&order=total&fallback=1", "name=e&order=total&timeout=soon"}) {
    EXPECT_EQ(f.status_of("POST", "/v1/publish?" + query), 400U) << query;
  }
  const std::string long_topic = "topic=" + std::string(topic_bytes_max + 1, 't');
  EXPECT_EQ(f.status_of("POST", "/v1/publish?name=e&order=fifo&" + long_topic), 400U);
  for (const std::string& query : {long_topic, std::string("after=x"), std::string("from=1-1")}) {
    EXPECT_EQ(f.status_of("GET", "/v1/follow?" + query), 400U) << query;
  }
  EXPECT_EQ(f.status_of("PUT", "/v1/consumers/a", "x"), 400U);
}

TEST(OrderRoutes, FollowerResumesAfterLastEventId) {
  OrderRoutesFixture f;
  RecordedResponse first = call_route(f.routes, "/v1/follow?topic=t");
  for (const char* payload : {"text", "\xff"}) f.publish(payload);
  f.settle(2);
  first.read_available();
  const auto events = ordered_in(first.body);
  ASSERT_EQ(events.size(), 2U);
  ASSERT_EQ(f.responses.size(), 2U);
  EXPECT_EQ(events[0]["id"], f.responses[0]["id"]);
  EXPECT_EQ(events[0]["payload"], "text");
  EXPECT_EQ(events[1]["payload_base64"], "/w==");

  HttpRequest again;
  again.last_event_id = events[0]["cursor"];
  EXPECT_TRUE(first.body.contains("id: " + again.last_event_id + "\nevent: ordered\n"));
  EXPECT_EQ(ordered_in(call_route(f.routes, "/v1/follow?topic=t&after=oldest", again).body),
            std::vector{events[1]});
}

TEST(OrderRoutes, PublicationsWaitForSpaceAndFollowerReadsOneAtATime) {
  OrderRoutesFixture f;
  RecordedResponse follower = call_route(f.routes, "/v1/follow");
  for (int i = 0; i < 6; ++i) f.publish(std::string(1U << 20, 'x'));
  EXPECT_FALSE(f.service.ordering().has_space());
  f.settle(6);
  EXPECT_EQ(f.responses.size(), 6U);
  follower.read_available();
  EXPECT_EQ(ordered_in(follower.body).size(), 6U);
  EXPECT_LT(follower.largest_chunk, 2U << 20);
}

TEST(OrderRoutes, FollowersAreLimited) {
  OrderRoutesFixture f;
  std::vector<RecordedResponse> followers;
  for (long i = 0; i < http_followers_max; ++i)
    followers.push_back(call_route(f.routes, "/v1/follow"));
  EXPECT_EQ(followers.back().status, 200U);
  EXPECT_EQ(f.status_of("GET", "/v1/follow"), 503U);
  followers.pop_back();
  EXPECT_EQ(f.status_of("GET", "/v1/follow"), 200U);
}

}  // namespace
}  // namespace starling::agent
