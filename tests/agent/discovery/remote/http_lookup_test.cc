#include "agent/discovery/remote/http_lookup.h"

#include <nlohmann/json.hpp>

#include "agent/api/http/event_stream.h"
#include "agent/api/http/member_pages.h"
#include "agent/discovery/remote/dns_lookup.h"
#include "tests/agent/cells_fixture.h"
#include "tests/support/field_table.h"

namespace starling::agent {
namespace {

HttpRoutes routes_that_return(const std::string& text) {
  HttpRoutes routes;
  for (const std::string_view path : {"/v1/members", "/v1/stream", "/v1/kv"}) {
    routes.add({.method = "GET",
                .path = path,
                .handler = [text](const HttpRequest& request, const HttpDone& done) {
                  done({.body = text + std::string(request.argument("topics"))});
                }});
  }
  return routes;
}

TEST_F(LookupTest, OnlyRoutesAboutMembersReachTheDirectory) {
  HttpRoutes remote = routes_that_return("remote"), local = routes_that_return("local");
  serve_body(http_lookups(directory(), remote));
  HttpForwarder forwarder(client(), cluster.host(5).mirror, local);
  const auto get = [&](const HttpRequest& request) {
    HttpResponse response;
    local.find("GET", request.path).route->handler(request, [&](HttpResponse given) {
      response = std::move(given);
    });
    run_for(100ms);
    return response.rest ? read_all(*response.rest) : response.body;
  };
  EXPECT_EQ(get({.path = "/v1/members"}), "remote");
  EXPECT_EQ(get({.path = "/v1/members", .arguments = {{"scope", "cell"}}}), "local");
  EXPECT_EQ(get({.path = "/v1/kv"}), "local");

  const auto forge = [&](const std::string& path) {
    return call(fleet::ChannelKind::http_lookup, {address_of(0)},
                encode_fields(std::tuple(false, path, Tags{{"topics", "kv,map"}}, std::string())));
  };
  EXPECT_EQ(forge("/v1/kv").error, "unknown route");
  EXPECT_EQ(forge("/v1/stream").responses.at(1), "remotemap");
}

TEST_F(LookupTest, CursorIsValidOnlyAtItsDirectory) {
  const auto page_at = [&](std::size_t agent, const std::string& from) {
    Directories directories(cluster.fleet_node(agent));
    MemberPages pages(cluster.fleet_node(agent).view.members());
    HttpRoutes routes;
    pages.add_to(routes);
    const HttpForwarder forwarder(directories, cluster.host(agent).mirror, routes);
    nlohmann::json page;
    routes.find("GET", "/v1/members")
        .route->handler(
            {.arguments = {{"limit", "25"}, {"from", from}}}, [&](const HttpResponse& response) {
              page = nlohmann::json::parse(response.rest ? response.body + read_all(*response.rest)
                                                         : std::to_string(response.status));
            });
    return page;
  };
  const std::string next = page_at(0, "0")["next"].dump();
  EXPECT_EQ(page_at(0, next)["members"].size(), 15U);
  EXPECT_EQ(page_at(10, next), 410);
}

TEST_F(LookupTest, NextDirectoryServesIfTheFirstIsBusyOrLacksTheCursor) {
  HttpResponse first, second;
  const auto routes_of = [](const HttpResponse& response) {
    HttpRoutes routes;
    routes.add({.method = "GET",
                .path = "/v1/members",
                .handler = [&response](const HttpRequest&, const HttpDone& done) {
                  done({.status = response.status, .body = response.body});
                }});
    return routes;
  };
  HttpRoutes near = routes_of(first), far = routes_of(second), local = routes_of(second);
  serve_body(http_lookups(directory(), near));
  const fleet::CallServer other(
      cluster.fleet_node(10).channels,
      yield_if_cut_off(cluster.fleet_node(10).view,
                       http_lookups(cluster.host(10).member().context(), far)));
  HttpForwarder forwarder(client(), cluster.host(5).mirror, local);
  const auto get = [&] {
    HttpResponse response;
    local.find("GET", "/v1/members").route->handler({.path = "/v1/members"}, [&](auto given) {
      response = std::move(given);
    });
    run_for(3s);
    return std::pair(response.status, response.rest ? read_all(*response.rest) : response.body);
  };
  for (const auto& [status, text] :
       {std::pair(503u, "too many open streams"),
        std::pair(410u, "the cursor is from another directory or run; start at the first page")}) {
    first = http_error(status, text);
    second = {.body = "page"};
    EXPECT_EQ(get().second, "page");
    second = http_error(status, text);
    EXPECT_EQ(get().first, status);
    EXPECT_TRUE(get().second.contains(text));
  }
}

TEST_F(LookupTest, StreamContinuesAtAnotherDirectoryAfterAReload) {
  std::list<std::string> first{"a\n\n", "cut"}, second{"b\n\n"};
  const auto routes_of = [](std::list<std::string>& chunks) {
    HttpRoutes routes;
    routes.add({.method = "GET",
                .path = "/v1/stream",
                .handler = [&chunks](const HttpRequest&, const HttpDone& done) {
                  done({.type = EventStreams::content_type,
                        .rest = std::make_unique<ListedChunks>(chunks, ChunkSource::Then::wait)});
                }});
    return routes;
  };
  HttpRoutes near = routes_of(first), far = routes_of(second), local = routes_of(second);
  serve_body(http_lookups(directory(), near));
  std::optional<fleet::CallServer> other(
      std::in_place, cluster.fleet_node(10).channels,
      yield_if_cut_off(cluster.fleet_node(10).view,
                       http_lookups(cluster.host(10).member().context(), far)));
  HttpForwarder forwarder(client(), cluster.host(5).mirror, local);
  HttpResponse response;
  local.find("GET", "/v1/stream")
      .route->handler({.path = "/v1/stream", .arguments = {{"topics", "members"}}},
                      [&](HttpResponse given) { response = std::move(given); });
  run_for(100ms);
  std::string all;
  const auto reads = [&](std::string_view expected) {
    return within(3s, [&] {
      std::string chunk;
      EXPECT_EQ(response.rest->read(chunk), ChunkSource::Then::wait);
      return (all += chunk) == expected;
    });
  };
  EXPECT_TRUE(reads("a\n\n")) << all;
  server.reset();
  cluster.power_off(0);
  EXPECT_TRUE(reads("a\n\nevent: reload\ndata: {}\n\nb\n\n")) << all;
  other.reset();
  EXPECT_EQ(read_all(*response.rest), EventStreams::reload);
}

TEST(MergedEventStreams, NeverSplitAnEvent) {
  std::list<std::string> first{"a", "", "b\n", "\n", "c\n\n"}, second{"x\n\n", "y\n\n"};
  const auto merged =
      merge_event_streams({std::make_unique<ListedChunks>(first, ChunkSource::Then::wait),
                           std::make_unique<ListedChunks>(second, ChunkSource::Then::wait)});
  std::string all;
  for (std::string chunk; merged->read(chunk) == ChunkSource::Then::more; chunk.clear())
    all += chunk;
  EXPECT_EQ(all, "ab\n\nx\n\nc\n\ny\n\n");
}

TEST(Lookups, MatchTheirSpecification) {
  EXPECT_EQ((test::missing_field_table<DnsLookup, HttpLookup, HttpLookupHead>()), "");
}

}  // namespace
}  // namespace starling::agent
