#include "agent/members/explain.h"

#include <gtest/gtest.h>

#include <algorithm>

#include <nlohmann/json.hpp>

#include "core/base/hash.h"
#include "core/swim/versions.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

constexpr Instant now = Instant{} + 100s;

std::string no_name(NameHash) {
  return "";
}

TEST(Explain, UnknownNameGivesEmptyResult) {
  EXPECT_TRUE(explain("a", {.now = now}, nullptr, no_name).empty());
}

TEST(Explain, ListsAccusersOfSuspectMember) {
  Explanation suspect{.now = now,
                      .known = true,
                      .listed = true,
                      .state = MemberState::suspect,
                      .incarnation = Incarnation{3},
                      .state_changed = now - 2500ms,
                      .status = MemberStatus::alive,
                      .status_time = LamportTime{8},
                      .endpoint = {IpAddress::v4(127, 0, 0, 1), 7946},
                      .suspicion = true,
                      .suspicion_started = now - 2500ms,
                      .suspicion_ends = now + 1s,
                      .confirmations = 2,
                      .confirmations_needed = 2};
  suspect.accusers = {hash_name("b"), hash_name("c"), hash_name("gone")};
  MemberHistory::Member history;
  history.suspicion = MemberHistory::Suspicion{now, 3, {"b"}};
  history.probe = MemberHistory::Probe{now - 1s, "acked", 2ms};
  history.entries.push_back({now - 3s, "joined"});
  const Stats result = explain("a", suspect, &history, [](NameHash hash) {
    return hash == hash_name("c") ? std::string("c") : std::string();
  });
  EXPECT_EQ(result.at("member").at("status"), "alive");
  EXPECT_EQ(result.at("member").at("state"), "suspect");
  EXPECT_EQ(result.at("member").at("address"), "127.0.0.1:7946");
  EXPECT_EQ(result.at("member").at("changed_s"), "2.500");
  EXPECT_EQ(result.at("member").at("supports_extensions"), "false");
  EXPECT_FALSE(result.at("member").contains("gone_s"));
  EXPECT_EQ(result.at("suspicion"), (Tags{{"accusers", "b, c, ?"},
                                          {"confirmations", "2"},
                                          {"confirmations_needed", "2"},
                                          {"ends_in_s", "1.000"},
                                          {"since_s", "2.500"}}));
  EXPECT_EQ(result.at("probe"),
            (Tags{{"ago_s", "1.000"}, {"result", "acked"}, {"round_trip_ms", "2.000"}}));
  EXPECT_EQ(result.at("history"), (Tags{{"01", "3.000 joined"}}));
  EXPECT_FALSE(result.contains("history_limit"));
  history.dropped = 7;
  EXPECT_EQ(explain("a", suspect, &history, no_name).at("history_limit"), (Tags{{"dropped", "7"}}));
  EXPECT_FALSE(result.contains("host") || result.contains("death") || result.contains("intent"));
}

TEST(Explain, DescribesFailedMemberHostedMemberAndIntent) {
  MemberHistory::Member history;
  history.death = MemberHistory::Death{now - 4s, "b", 3};
  const Explanation failed{.now = now,
                           .known = true,
                           .state = MemberState::dead,
                           .status = MemberStatus::failed,
                           .gone_since = now - 4s};
  const Stats result = explain("a", failed, &history, no_name);
  EXPECT_EQ(result.at("member").at("gone_s"), "4.000");
  EXPECT_EQ(result.at("member").at("in_node_list"), "false");
  EXPECT_EQ(result.at("death"), (Tags{{"ago_s", "4.000"}, {"by", "b"}, {"incarnation", "3"}}));

  const Explanation own{
      .now = now, .known = true, .hosted = true, .health = 2, .leave = LeaveStage::left};
  EXPECT_EQ(explain("me", own, nullptr, no_name).at("host"),
            (Tags{{"health_score", "2"}, {"leave", "has left"}}));
  const Explanation intent{
      .now = now, .has_intent = true, .intent = IntentKind::leave, .intent_time = LamportTime{5}};
  EXPECT_EQ(explain("x", intent, nullptr, no_name),
            (Stats{{"intent", {{"kind", "leave"}, {"time", "5"}}}}));
}

TEST(Explain, DescribesDetectionTimeObserversAndQuorumProbe) {
  Explanation observed{.now = now,
                       .known = true,
                       .detect = {.within = 1s},
                       .observed = true,
                       .last_ack = now - 100ms,
                       .round_trip = 300us,
                       .longest_heartbeat_gap = 180ms};
  EXPECT_EQ(explain("x", observed, nullptr, no_name, {"a", "k", "r"}).at("detection"),
            (Tags{{"time", "1s"},
                  {"dry_run", "false"},
                  {"observers", "a, k, r"},
                  {"last_ack_ago_s", "0.100"},
                  {"round_trip_ms", "0.300"},
                  {"longest_heartbeat_gap_ms", "180.000"}}));
  observed.decided_at = now - 2s;
  observed.voters = 16;
  observed.voters_responded = 15;
  const Tags failed = explain("x", observed, nullptr, no_name).at("detection");
  EXPECT_EQ(failed.at("decided_ago_s"), "2.000");
  EXPECT_EQ(failed.at("voters_asked"), "16");
  EXPECT_EQ(failed.at("voters_responded"), "15");
}

TEST(ExplanationJson, KeyDeterminesValueType) {
  const Stats answer{
      {"member", {{"name", "17"}, {"incarnation", "3"}, {"in_node_list", "false"}}},
      {"detection",
       {{"time", "1s"}, {"dry_run", "true"}, {"voters_asked", "16"}, {"voters_responded", "15"}}},
      {"history", {{"01", "2.500 joined"}, {"02", "0.000 suspected by b"}}}};
  EXPECT_EQ(explanation_json(answer).dump(),
            R"({"detection":{"dry_run":true,"time":"1s","voters_asked":16,"voters_responded":15},)"
            R"("history":[{"ago_s":2.5,"message":"joined"},)"
            R"({"ago_s":0.0,"message":"suspected by b"}],)"
            R"("member":{"in_node_list":false,"incarnation":3,"name":"17"}})");
}

TEST(Explain, DegradedReportMarksMemberAndEachObserverGetsAPath) {
  Explanation observed{.now = now, .known = true, .observed = true};
  observed.path = PathState::indirect;
  observed.detect_in_effect = 1500ms;
  observed.round_trip = 3ms;
  observed.heartbeat_loss_percent = 25;
  observed.relay = {IpAddress::v4(127, 0, 0, 3), 7946};
  Stats result;
  add_paths(
      result,
      {{.observer = "a", .report = path_report_of(observed), .relay_name = "r"},
       {.observer = "b", .report = path_report_of(observed)},
       {.observer = "c", .report = PathReport{.observed = true, .state = PathState::tcp_only}}},
      6s);
  const auto json = explanation_json(result);
  EXPECT_EQ(json["member"]["degraded"], true);
  ASSERT_EQ(json["paths"].size(), 3U);
  EXPECT_EQ(json["paths"][0].dump(),
            R"({"description":"the member acks only pings that another member relays",)"
            R"("detection_in_effect":"1.5s","detection_in_effect_s":1.5,)"
            R"("heartbeat_loss_percent":25,"observer":"a","relay":"r","round_trip_ms":3.0,)"
            R"("state":"indirect"})");
  EXPECT_EQ(json["paths"][1]["relay"], "127.0.0.3:7946");
  EXPECT_EQ(json["paths"][2]["detection_in_effect"], "SWIM, about 6 s");
  EXPECT_FALSE(json["paths"][2].contains("relay"));
}

TEST(Explain, MissingAndHealthyReportsDoNotMarkMemberAsDegraded) {
  Stats result;
  add_paths(result, {}, 6s);
  EXPECT_TRUE(result.empty());
  add_paths(result,
            {{.observer = "a"},
             {.observer = "b", .report = PathReport{}},
             {.observer = "c", .report = PathReport{.observed = true}}},
            6s);
  EXPECT_EQ(result["member"]["degraded"], "false");
  EXPECT_EQ(result["path_1"]["state"], "no-response");
  EXPECT_EQ(result["path_2"]["state"], "not-observing");
  EXPECT_EQ(result["path_3"]["state"], "healthy");
}

}  // namespace
}  // namespace starling::agent
