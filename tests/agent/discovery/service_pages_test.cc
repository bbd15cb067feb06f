#include "agent/discovery/service_pages.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/agent/api/http/read_body.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;

class ServicePagesTest : public ::testing::Test {
 protected:
  ServicePagesTest() {
    pages.add_to(routes);
    members.put("a", {{"svc.web", "8080"}, {"zone-1", "\"x\""}}, MemberStatus::alive);
    members.put("b", {{"svc.web", "8081 down"}}, MemberStatus::alive);
    members.put("c", {{"svc.web", "8082"}}, MemberStatus::failed);
    members.put("d", {{"svc.web", "8083"}}, MemberStatus::left);
    members.put("e", {{"role", "web"}}, MemberStatus::alive);
  }
  Json ask(const std::string& url, unsigned status = 200) {
    const RecordedResponse answer = call_route(routes, url);
    EXPECT_EQ(answer.status, status) << url;
    EXPECT_TRUE(answer.ended);
    return Json::parse(answer.body, nullptr, false);
  }
  static std::vector<std::string> targets_of(const Json& answer) {
    std::vector<std::string> targets;
    for (const Json& group : answer) targets.push_back(group["targets"][0]);
    std::ranges::sort(targets);
    return targets;
  }

  SomeMembers members;
  ServiceIndex index{members.mirror, {}};
  ServicePages pages{members.mirror, index};
  HttpRoutes routes;
};
using Targets = std::vector<std::string>;

TEST_F(ServicePagesTest, CountsServices) {
  const Json all = ask("/v1/services");
  EXPECT_EQ(all["services"], Json::parse(R"([{"name": "web", "instances": 4, "up": 2}])"));
  EXPECT_EQ(all["stale"], false);
  for (int i = 0; i < 2000; ++i) members.put(std::to_string(i), {{"role", std::to_string(i)}});
  EXPECT_EQ(ask("/v1/services")["services"].size(), 2001U);
}

TEST_F(ServicePagesTest, ListsInstancesInPages) {
  const Json all = ask("/v1/services/WEB");
  ASSERT_EQ(all["instances"].size(), 4U);
  EXPECT_FALSE(all.contains("next"));
  EXPECT_EQ(all["instances"][1], Json::parse(R"({"name": "b", "address": "10.0.0.1", "port": 8081,
                                                 "id": "web", "state": "down",
                                                 "tags": [], "meta": {},
                                                 "up": false, "status": "alive"})"));
  Json pages_read = Json::array();
  for (std::string from = "0"; !from.empty();) {
    const Json page = ask("/v1/services/web?limit=1&from=" + from);
    for (const Json& instance : page["instances"]) pages_read.push_back(instance);
    from = page.contains("next") ? page["next"].dump() : "";
  }
  EXPECT_EQ(pages_read, all["instances"]);
  ask("/v1/services/none", 404);
}

// Monitoring must see unhealthy instances.
TEST_F(ServicePagesTest, PrometheusTargetsIncludeDownAndFailed) {
  const Json web = ask("/v1/sd/prometheus?service=web");
  EXPECT_EQ(targets_of(web), (Targets{"10.0.0.1:8080", "10.0.0.1:8081", "10.0.0.1:8082"}));
  EXPECT_EQ(web[0]["labels"], Json::parse(R"({"__meta_starling_name": "a",
      "__meta_starling_status": "alive", "__meta_starling_service": "web",
      "__meta_starling_service_id": "web",
      "__meta_starling_tag_svc_web": "8080", "__meta_starling_tag_zone_1": "\"x\""})"));
  EXPECT_EQ(targets_of(ask("/v1/sd/prometheus?service=web&status=failed")),
            Targets{"10.0.0.1:8082"});
  EXPECT_EQ(ask("/v1/sd/prometheus?port=9100").size(), 4U);
  EXPECT_EQ(ask("/v1/sd/prometheus?port=9100&tag=role=web").size(), 1U);
  EXPECT_EQ(ask("/v1/sd/prometheus?service=none"), Json::array());
  ask("/v1/sd/prometheus", 400);
}

// Other work can run between the batches.
TEST_F(ServicePagesTest, SlowRegexIsEvaluatedInShortBatches) {
  const std::string name(100, 'x');
  for (int i = 0; i < 300; ++i) {
    members.put(name + std::to_string(i), {{"svc.web", "80"}}, MemberStatus::alive);
  }
  const RecordedResponse answer =
      call_route(routes, "/v1/sd/prometheus?service=web&name=(.?){1000}z");
  EXPECT_EQ(answer.body, "[]\n");
  EXPECT_GT(answer.chunks, 20U);
}

TEST_F(ServicePagesTest, SampleIsStableAsMembersJoin) {
  for (int i = 0; i < 3000; ++i) members.put("m" + std::to_string(i), {});
  const Json sample = ask("/v1/sd/prometheus?port=1&sample=50");
  EXPECT_EQ(sample.size(), 50U);
  for (int i = 0; i < 100; ++i) members.put("n" + std::to_string(i), {});
  std::size_t kept = 0;
  for (const Json& target : ask("/v1/sd/prometheus?port=1&sample=50")) {
    kept += std::ranges::count(sample, target) > 0 ? 1U : 0U;
  }
  EXPECT_GE(kept, 40U);
}

}  // namespace
}  // namespace starling::agent
