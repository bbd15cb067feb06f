#include "agent/api/http/routes.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace starling::agent {
namespace {

HttpRoutes small_table() {
  HttpRoutes routes;
  routes.add({.method = "GET", .path = "/v1/members", .description = "all", .handler = {}});
  routes.add({.method = "GET", .path = "/v1/members/NAME", .description = "one", .handler = {}});
  routes.add({.method = "POST",
              .path = "/v1/event",
              .description = "sends \"one\"",
              .privilege = Privilege::admin,
              .handler = {}});
  return routes;
}

TEST(HttpRoutes, MatchesPathAndCapturesName) {
  const HttpRoutes routes = small_table();
  EXPECT_EQ(routes.find("GET", "/v1/members").route->description, "all");
  const auto one = routes.find("GET", "/v1/members/a/b c");
  EXPECT_EQ(one.route->description, "one");
  EXPECT_EQ(one.name, "a/b c");
  EXPECT_EQ(routes.find("GET", "/v1/members/").route, nullptr);
  EXPECT_EQ(routes.find("GET", "/v1/member").route, nullptr);
  EXPECT_EQ(routes.find("GET", "").route, nullptr);
}

TEST(HttpRoutes, ReportsAllowedMethodOnMismatch) {
  HttpRoutes routes = small_table();
  routes.add({.method = "PUT", .path = "/v1/members", .description = "", .handler = {}});
  EXPECT_EQ(routes.find("POST", "/v1/members").allowed, "GET, PUT");
  const auto found = routes.find("GET", "/v1/event");
  EXPECT_EQ(found.route, nullptr);
  EXPECT_EQ(found.allowed, "POST");
  EXPECT_EQ(routes.find("GET", "/v1/events").allowed, "");
}

TEST(HttpRoutes, IndexListsAllRoutes) {
  HttpRoutes routes = small_table();
  routes.add_index();
  HttpResponse response;
  routes.find("GET", "/v1/").route->handler({}, [&](HttpResponse got) {
    response = std::move(got);
  });
  const auto json = nlohmann::json::parse(response.body);
  ASSERT_EQ(json["paths"].size(), 4U);
  EXPECT_EQ(json["paths"][2], nlohmann::json({{"method", "POST"},
                                              {"path", "/v1/event"},
                                              {"description", "sends \"one\""},
                                              {"token", true}}));
}

}  // namespace
}  // namespace starling::agent
