#include "agent/status/explain.h"

#include <gtest/gtest.h>

#include <algorithm>

#include <nlohmann/json.hpp>

#include "agent/api/rpc/explain_messages.h"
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
  const ExplainResponse result = explain("a", suspect, &history, [](NameHash hash) {
    return hash == hash_name("c") ? std::string("c") : std::string();
  });
  EXPECT_EQ(explanation_json(result).dump(),
            R"({"history":[{"ago_s":3.0,"message":"joined"}],"history_dropped":0,)"
            R"("member":{"address":"127.0.0.1:7946","changed_s":2.5,"hosted":false,)"
            R"("in_node_list":true,"incarnation":3,"name":"a","state":"suspect","status":"alive",)"
            R"("status_time":8,"supports_extensions":false},"paths":[],)"
            R"("probe":{"ago_s":1.0,"result":"acked","round_trip_ms":2.0},)"
            R"("suspicion":{"accusers":["b","c","?"],"confirmations":2,"confirmations_needed":2,)"
            R"("ends_in_s":1.0,"since_s":2.5}})");
  history.dropped = 7;
  EXPECT_EQ(explain("a", suspect, &history, no_name).history_dropped, 7U);
}

TEST(Explain, DescribesFailedMemberHostedMemberAndIntent) {
  MemberHistory::Member history;
  history.death = MemberHistory::Death{now - 4s, "b", 3};
  const Explanation failed{.now = now,
                           .known = true,
                           .state = MemberState::dead,
                           .status = MemberStatus::failed,
                           .gone_since = now - 4s};
  const ExplainResponse result = explain("a", failed, &history, no_name);
  EXPECT_EQ(result.member->gone_s, 4.0);
  EXPECT_FALSE(result.member->in_node_list);
  EXPECT_EQ(explanation_json(result)["death"].dump(), R"({"ago_s":4.0,"by":"b","incarnation":3})");

  const Explanation own{
      .now = now, .known = true, .hosted = true, .health = 2, .leave = LeaveStage::left};
  EXPECT_EQ(explanation_json(explain("me", own, nullptr, no_name))["host"].dump(),
            R"({"health_score":2,"leave":"has left"})");
  const Explanation intent{
      .now = now, .has_intent = true, .intent = IntentKind::leave, .intent_time = LamportTime{5}};
  EXPECT_EQ(explanation_json(explain("x", intent, nullptr, no_name))["intent"].dump(),
            R"({"kind":"leave","time":5})");
}

TEST(Explain, DescribesDetectionTimeObserversAndQuorumProbe) {
  Explanation observed{.now = now,
                       .known = true,
                       .detect = {.within = 1s},
                       .observed = true,
                       .last_ack = now - 100ms,
                       .round_trip = 300us,
                       .longest_heartbeat_gap = 180ms};
  EXPECT_EQ(
      explanation_json(explain("x", observed, nullptr, no_name, {"a", "k"}))["detection"].dump(),
      R"({"dry_run":false,"last_ack_ago_s":0.1,"longest_heartbeat_gap_ms":180.0,)"
      R"("observers":["a","k"],"round_trip_ms":0.3,"time_s":1.0})");
  observed.decided_at = now - 2s;
  observed.voters = 16;
  observed.voters_responded = 15;
  const auto failed = explain("x", observed, nullptr, no_name).detection.value();
  EXPECT_EQ(failed.decided_ago_s, 2.0);
  EXPECT_EQ(failed.voters_asked, 16U);
  EXPECT_EQ(failed.voters_responded, 15U);
}

TEST(Explain, DegradedReportMarksMemberAndEachObserverGetsAPath) {
  Explanation observed{.now = now, .known = true, .observed = true};
  observed.path = PathState::indirect;
  observed.detect_in_effect = 1500ms;
  observed.round_trip = 3ms;
  observed.heartbeat_loss_percent = 25;
  observed.relay = {IpAddress::v4(127, 0, 0, 3), 7946};
  ExplainResponse result{.member = ExplainedMember{}};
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
  ExplainResponse result{.member = ExplainedMember{}};
  add_paths(result, {}, 6s);
  EXPECT_FALSE(result.member->degraded.has_value());
  add_paths(result,
            {{.observer = "a"},
             {.observer = "b", .report = PathReport{}},
             {.observer = "c", .report = PathReport{.observed = true}}},
            6s);
  EXPECT_EQ(result.member->degraded, false);
  EXPECT_EQ(result.paths.at(0).state, "no-response");
  EXPECT_EQ(result.paths.at(1).state, "not-observing");
  EXPECT_EQ(result.paths.at(2).state, "healthy");
}

}  // namespace
}  // namespace starling::agent
