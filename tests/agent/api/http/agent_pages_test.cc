#include "agent/api/http/agent_pages.h"

#include <nlohmann/json.hpp>

#include "node/member/base/durations.h"
#include "tests/agent/api/http/pages_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
using Json = nlohmann::json;

TEST(AgentPages, ReportAgentIdentity) {
  PagesFixture f;
  const Json json = Json::parse(f.get("/v1/agent").body);
  EXPECT_EQ(json["name"], "a");
  EXPECT_EQ(json["advertise"], "10.0.0.1:7946");
  EXPECT_EQ(json["members_max"], 131'072);
}

TEST(AgentPages, ComputeRatesSincePreviousReading) {
  PagesFixture f;
  const Instant before = EventLoop::now() - 10s;
  f.readings.add(before, {});
  f.readings.add(EventLoop::now(), {});
  const auto probes = [&] {
    std::optional<double> sent;
    f.service.stats(
        [&](const Stats& stats) { sent = std::stod(stats.at("starling").at("probes_sent")); });
    f.run_until([&] { return sent.has_value(); });
    return sent.value();
  };
  const EngineFixture peer("b");
  f.service.join({.existing = {format_endpoint(peer.engine->transport().bound())}},
                 [](const auto&...) {});
  ASSERT_TRUE(f.run_until([&] { return probes() > 0; }));
  const double least = probes();
  const double rate = Json::parse(f.get("/v1/stats").body)["per_second"]["probes"];
  // The elapsed time includes the test's own run time.
  EXPECT_LE(rate, probes() / 10);
  EXPECT_GE(rate, least / in_seconds(EventLoop::now() - before));
}

TEST(AgentPages, ReturnBoundedHistory) {
  PagesFixture f;
  EXPECT_EQ(Json::parse(f.get("/v1/history").body)["points"].size(), 0U);
  for (int i = 0; i < 3000; ++i) f.readings.add(Instant(i * 10s), {});
  const RecordedResponse response = f.get("/v1/history");
  const Json json = Json::parse(response.body);
  EXPECT_EQ(json["points"].size(), StatsHistory::points_max);
  EXPECT_EQ(json["points"][0].size(), json["columns"].size());
  EXPECT_LT(response.body.size(), 200'000U);
}

TEST(AgentPages, ListSuspicionsAndAccusers) {
  PagesFixture f;
  f.mirror.apply(joined("x"));
  f.suspect("x", "a");
  const Json json = Json::parse(f.get("/v1/suspicions").body);
  ASSERT_EQ(json["suspicions"].size(), 1U);
  EXPECT_EQ(json["suspicions"][0]["name"], "x");
  EXPECT_EQ(json["suspicions"][0]["row"], 0);
  EXPECT_EQ(json["suspicions"][0]["accusers"], Json({"a"}));
  EXPECT_EQ(json["accusers_of_the_last_hour"], Json::parse(R"([{"name": "a", "times": 1}])"));
}

TEST(AgentPages, ReturnCoordinatesOfSampledMembers) {
  PagesFixture f;
  EXPECT_EQ(Json::parse(f.get("/v1/coordinates?sample=9").body)["coordinates"].size(), 1U);
  for (int i = 0; i < 1000; ++i) f.mirror.apply(joined("m" + std::to_string(i)));
  f.mirror.apply(joined("a"));
  const Json json = Json::parse(f.get("/v1/coordinates?sample=500").body);
  ASSERT_EQ(json["coordinates"].size(), 1U)
      << "the engine has only one coordinate, which must not be duplicated";
  EXPECT_EQ(json["coordinates"][0]["vector"].size(), 8U);
  EXPECT_EQ(json["coordinates"][0]["tags"]["role"], "web");
}

}  // namespace
}  // namespace starling::agent
