#include "agent/api/http/member_pages.h"

#include <set>

#include <nlohmann/json.hpp>

#include "agent/base/event_loop.h"
#include "tests/agent/api/http/read_body.h"
#include "tests/agent/api/server_fixture.h"
#include "tests/node/member/member_event.h"
#include "tests/support/sanitized.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;

struct MemberPagesFixture : StartedBackend {
  MemberPages pages{service};
  HttpRoutes routes;
  MemberPagesFixture() { pages.add_to(routes); }
  void join(int from, int to) {
    for (int i = from; i < to; ++i) mirror.apply(member::joined("m" + std::to_string(i)));
  }
};

TEST(MemberPages, PaginationVisitsEveryMemberOnce) {
  MemberPagesFixture f;
  f.join(0, 25);
  std::multiset<std::string> seen;
  std::string from;
  for (int page = 0; page < 3; ++page) {
    const Json json = Json::parse(call_route(f.routes, "/v1/members?limit=10" + from).body);
    for (const Json& member : json["members"]) seen.insert(member["name"]);
    ASSERT_EQ(json.contains("next"), page < 2) << page;
    if (page < 2) from = "&from=" + std::to_string(json["next"].get<int>());
  }
  EXPECT_EQ(seen.size(), 25U);
  EXPECT_EQ(std::set<std::string>(seen.begin(), seen.end()).size(), 25U);
}

TEST(MemberPages, PageSizeIsBounded) {
  MemberPagesFixture f;
  f.join(0, 1500);
  for (const char* const limit : {"", "?limit=0", "?limit=999999", "?limit=x"}) {
    const auto size =
        Json::parse(call_route(f.routes, "/v1/members" + std::string(limit)).body)["members"]
            .size();
    EXPECT_EQ(size, limit == std::string("?limit=0") ? 1U : 1000U) << limit;
  }
  EXPECT_EQ(Json::parse(call_route(f.routes, "/v1/members?name=missing").body),
            Json({{"members", Json::array()}}));
  EXPECT_EQ(call_route(f.routes, "/v1/members?name=(").status, 400U);
}

TEST(MemberPages, NdjsonListHasOneLinePerMember) {
  MemberPagesFixture f;
  f.join(0, 3000);
  const RecordedResponse list = call_route(f.routes, "/v1/members?format=ndjson");
  EXPECT_EQ(list.type, "application/x-ndjson");
  EXPECT_EQ(std::ranges::count(list.body, '\n'), 3000);
  EXPECT_LT(list.largest_chunk, 20'000U);
  HttpRequest accepting;
  accepting.accept = "text/html, application/x-ndjson";
  EXPECT_EQ(call_route(f.routes, "/v1/members", accepting).body, list.body);
}

TEST(MemberPages, ConcurrentListsAreLimited) {
  MemberPagesFixture f;
  f.join(0, 3000);
  std::vector<std::unique_ptr<HttpBody>> open;
  const auto list = [&] {
    unsigned status = 0;
    HttpRequest request;
    request.accept = "application/x-ndjson";
    f.routes.find("GET", "/v1/members").route->handler(request, [&](HttpResponse response) {
      status = response.status;
      if (response.rest) open.push_back(std::move(response.rest));
    });
    return status;
  };
  for (std::size_t i = 0; i < MemberPages::lists_max; ++i) EXPECT_EQ(list(), 200U);
  EXPECT_EQ(list(), 503U);
  open.pop_back();
  EXPECT_EQ(list(), 200U);
}

TEST(MemberPages, ExplainSingleMember) {
  MemberPagesFixture f;
  f.mirror.apply(joined("a"));
  const Json json = Json::parse(call_route(f.routes, "/v1/members/a", {}, &f.loop).body);
  EXPECT_EQ(json["member"]["status"], "alive");
  EXPECT_EQ(json["explain"]["member"]["name"], "a");
  EXPECT_EQ(call_route(f.routes, "/v1/members/other", {}, &f.loop).status, 404U);
}

TEST(MemberPages, ExplanationHasTypedValuesAndToleratesInvalidUtf8) {
  MemberPagesFixture f;
  ASSERT_EQ(f.answer(&Backend::host_member, HostMemberRequest{.name = "x\xff"}), "");
  const Json why =
      Json::parse(call_route(f.routes, "/v1/members/x\xff", {}, &f.loop).body)["explain"];
  EXPECT_EQ(why.at("member").at("name"), "x\uFFFD");
  EXPECT_TRUE(why.at("member").at("incarnation").is_number_integer());
  EXPECT_TRUE(why.at("history").at(0).at("ago_s").is_number());
}

TEST(MemberPages, SummaryCountsByTag) {
  MemberPagesFixture f;
  f.join(0, 10);
  f.mirror.apply(member_event("m0", MemberStatus::failed, MemberEventKind::failed));
  const Json json = Json::parse(call_route(f.routes, "/v1/summary?by=role").body);
  EXPECT_EQ(json["all"]["alive"], 9);
  EXPECT_EQ(json["all"]["failed"], 1);
  ASSERT_EQ(json["values"].size(), 1U);
  EXPECT_EQ(json["values"][0]["value"], "web");
  EXPECT_EQ(json["values"][0]["alive"], 9);
  EXPECT_EQ(json["other"]["alive"], 0);
  EXPECT_FALSE(Json::parse(call_route(f.routes, "/v1/summary").body).contains("values"));
}

// Returns this thread's CPU time, which excludes preemption on a busy machine.
Duration member_pages_cpu_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

// A million members must not block the event loop: each chunk is one short call.
TEST(MemberPages, MillionMembersAreServedInShortBatches) {
  MemberPagesFixture f;
  // a million takes minutes with sanitizers
  constexpr int members = test::sanitized ? 30'000 : 1'000'000;
  f.join(0, members);
  for (const char* const url :
       {"/v1/members?name=missing", "/v1/members?format=ndjson", "/v1/summary?by=role"}) {
    RecordedResponse response;
    HttpRequest request;
    const std::string query = std::string(url).substr(std::string(url).find('?') + 1);
    request.arguments = {{query.substr(0, query.find('=')), query.substr(query.find('=') + 1)}};
    const std::string path = std::string(url).substr(0, std::string(url).find('?'));
    f.routes.find("GET", path).route->handler(request, [&](HttpResponse got) {
      response.rest = std::move(got.rest);
    });
    std::vector<Duration> batch_times;
    while (response.rest) {
      std::string chunk;
      const Duration start = member_pages_cpu_time();
      if (response.rest->read(chunk) == HttpBody::Then::end) response.rest.reset();
      batch_times.push_back(member_pages_cpu_time() - start);
    }
    std::ranges::sort(batch_times);
    // Any batch may be slowed by allocating memory, so check the 99th percentile.
    const Duration p99 = batch_times[batch_times.size() * 99 / 100];
    EXPECT_LT(p99, std::chrono::milliseconds(test::sanitized ? 100 : 2)) << url;
    EXPECT_GT(batch_times.size(), std::size_t{members} / 1100) << url;
    RecordProperty(path, std::to_string(p99.count()));
  }
}

}  // namespace
}  // namespace starling::agent
