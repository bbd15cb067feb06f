#include "agent/api/http/kv_routes.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/agent/host/kv_fixture.h"

namespace starling::agent {
namespace {

std::string kv_metrics(const KvManager& store) {
  MetricSink sink;
  store.collect(sink);
  return sink.page();
}

struct KvRoutesFixture : KvFixture {
  using Arguments = std::vector<std::pair<std::string, std::string>>;
  BacklogPool backlogs{log, 32U << 20, [](bool) {}};
  EventStreams streams{loop, backlogs};
  HttpRoutes routes;

  explicit KvRoutesFixture(bool joins = false)
      : KvFixture([joins](Config& given) {
          if (joins) given.start_join = {"127.0.0.1:1"};
        }) {
    add_kv_routes(routes, streams, *map);
  }
  HttpResponse http(std::string_view method, std::string_view path, Arguments arguments = {},
                    std::string body = {}) {
    HttpResponse answer;
    const HttpRoutes::Found found = routes.find(method, path);
    found.route->handler({.name = found.name, .arguments = arguments, .body = body},
                         [&](HttpResponse got) { answer = std::move(got); });
    return answer;
  }
  std::unique_ptr<HttpBody> watch(const std::string& prefix) {
    std::unique_ptr<HttpBody> body;
    streams.open({.arguments = {{"topics", "kv"}, {"prefix", prefix}}},
                 [&](HttpResponse got) { body = std::move(got.rest); });
    return body;
  }
  static std::string read_available(HttpBody& body) {
    std::string all;
    for (bool more = true; more;) {
      std::string chunk;
      more = body.read(chunk) == HttpBody::Then::more;
      all += chunk;
    }
    return all;
  }
};

TEST(KvRoutes, BinaryValueSurvivesPutAndGet) {
  KvRoutesFixture f;
  const std::string value("\xff\0z", 3);
  EXPECT_EQ(f.http("PUT", "/v1/kv/web/a", {{"ttl", "1h"}}, value).status, 200U);
  const auto entry = nlohmann::json::parse(f.http("GET", "/v1/kv/web/a").body);
  EXPECT_EQ(entry["key"], "web/a");
  EXPECT_EQ(entry["value_base64"], "/wB6");
  EXPECT_FALSE(entry.contains("value"));
  EXPECT_GT(entry["ttl_ms"], 3'000'000);
  EXPECT_EQ(f.http("GET", "/v1/kv/web/a", {{"raw", ""}}).body, value);
  EXPECT_EQ(f.http("DELETE", "/v1/kv/web/a").status, 200U);
  EXPECT_EQ(f.http("GET", "/v1/kv/web/a").status, 404U);
}

TEST(KvRoutes, WritesRequireTheToken) {
  const KvRoutesFixture f;
  for (const char* method : {"PUT", "DELETE"}) {
    EXPECT_EQ(f.routes.find(method, "/v1/kv/k").route->privilege, Privilege::admin);
  }
}

TEST(KvRoutes, StatusNamesTheKindOfError) {
  KvRoutesFixture f(true);
  EXPECT_EQ(f.http("GET", "/v1/kv/k").status, 503U);
  EXPECT_EQ(f.http("GET", "/v1/kv").status, 503U);
  EXPECT_EQ(f.http("GET", "/v1/kv/k", {{"stale", "true"}}).status, 404U);
  EXPECT_EQ(f.http("PUT", "/v1/kv/k").status, 503U);
  EXPECT_TRUE(kv_metrics(*f.map).contains("\nstarling_kv_ready 0\n"));
  f.hear_from_peer();
  EXPECT_EQ(f.http("PUT", "/v1/kv/k", {{"ttl", "soon"}}).status, 400U);
  EXPECT_EQ(f.http("PUT", "/v1/kv/k", {}, std::string(1'001, 'v')).status, 400U);
  for (int i = 0; i < f.config.kv_keys_max; ++i) f.ask("set", std::to_string(i));
  EXPECT_EQ(f.http("PUT", "/v1/kv/k").status, 507U);
  const std::string page = kv_metrics(*f.map);
  for (const char* line : {"\nstarling_kv_ready 1\n", "\nstarling_kv_keys 4096\n",
                           "\nstarling_kv_writes_refused_total 2\n"}) {
    EXPECT_TRUE(page.contains(line)) << line;
  }
}

TEST(KvRoutes, ListsMoreThanOnePage) {
  KvRoutesFixture f;
  for (int i = 100; i < 300; ++i) f.ask("set", std::to_string(i));
  const HttpResponse list = f.http("GET", "/v1/kv", {{"prefix", "1"}});
  const auto entries = nlohmann::json::parse(list.body + f.read_available(*list.rest))["entries"];
  ASSERT_EQ(entries.size(), 100U);
  EXPECT_EQ(entries[99]["key"], "199");
}

TEST(KvRoutes, WatchMissesNoChangeDuringItsInitialValues) {
  KvRoutesFixture f;
  for (int i = 100; i < 300; ++i) f.ask("set", std::to_string(i), "old");
  const auto body = f.watch("1");
  std::string first;
  body->read(first);
  ASSERT_TRUE(first.contains("\"100\"") && !first.contains("\"199\"") &&
              !first.contains("kv-live"));
  for (const char* key : {"100", "199", "200"}) f.ask("set", key, "new");
  const std::string rest = f.read_available(*body);
  EXPECT_TRUE(rest.contains(R"("100", "value": "new")"));
  EXPECT_TRUE(rest.contains(R"("199", "value": "new")"));
  EXPECT_FALSE(rest.contains("\"200\""));
  EXPECT_TRUE(rest.ends_with("event: kv-live\ndata: {}\n\n"));
  f.ask("delete", "150");
  EXPECT_TRUE(f.read_available(*body).starts_with("event: kv-delete\ndata: {\"key\": \"150\""));
}

TEST(KvRoutes, WatchIsLiveOnlyOnceTheReplicaIsReady) {
  KvRoutesFixture f(true);
  const auto body = f.watch("");
  EXPECT_EQ(f.read_available(*body), "");
  f.hear_from_peer();
  EXPECT_EQ(f.read_available(*body), "event: kv-live\ndata: {}\n\n");
}

}  // namespace
}  // namespace starling::agent
