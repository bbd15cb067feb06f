#include "agent/status/history.h"

#include <gtest/gtest.h>

#include "tests/node/member/path_trace.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

Event trace(TraceKind kind, std::string_view name, std::string_view from = "",
            std::uint64_t number = 0, Instant at = Instant{} + 1s) {
  return {.at = at,
          .what = events::Trace{.kind = kind, .name = name, .from = from, .number = number}};
}

TEST(MemberHistory, TracksSuspicionThroughDeathAndRecovery) {
  MemberHistory history;
  history.apply(trace(TraceKind::suspect_started, "a", "b", 4));
  history.apply(trace(TraceKind::suspect_confirmed, "a", "c", 1));
  history.apply(trace(TraceKind::suspect_confirmed, "a", "c", 1));
  const MemberHistory::Member* a = history.find("a");
  ASSERT_NE(a, nullptr);
  ASSERT_TRUE(a->suspicion);
  EXPECT_EQ(a->suspicion->accusers, (std::vector<std::string>{"b", "c"}));
  EXPECT_EQ(a->suspicion->incarnation, 4u);
  const auto running = history.suspicions(10);
  ASSERT_EQ(running.size(), 1u);
  EXPECT_EQ(running[0].first, "a");
  EXPECT_TRUE(history.suspicions(0).empty());

  history.apply(trace(TraceKind::member_dead, "a", "b", 4, Instant{} + 9s));
  EXPECT_FALSE(a->suspicion);
  ASSERT_TRUE(a->death);
  EXPECT_EQ(a->death->from, "b");
  EXPECT_EQ(a->death->at, Instant{} + 9s);
  EXPECT_EQ(a->entries.back().text, "declared dead by b, incarnation 4");
  history.apply(trace(TraceKind::member_alive, "a", "", 5));
  EXPECT_FALSE(a->death);
  EXPECT_TRUE(history.suspicions(10).empty());
}

TEST(MemberHistory, KeepsTheLastProbe) {
  MemberHistory history;
  history.apply(trace(TraceKind::probe_acked, "a", "", 1'500'000));
  const MemberHistory::Member* a = history.find("a");
  ASSERT_NE(a, nullptr);
  ASSERT_TRUE(a->probe);
  EXPECT_EQ(a->probe->result, "acked");
  EXPECT_EQ(a->probe->round_trip, 1'500us);
  // Routine acks add no history entry.
  EXPECT_TRUE(a->entries.empty());
  history.apply(trace(TraceKind::probe_failed, "a"));
  EXPECT_EQ(a->probe->result, "unanswered");
  EXPECT_FALSE(a->probe->round_trip);
  EXPECT_EQ(a->entries.size(), 1u);
}

TEST(MemberHistory, RecordsLeaveIntentAndLeave) {
  MemberHistory history;
  events::Member event{.status = MemberStatus::leaving, .time = LamportTime{12}, .name = "a"};
  history.apply({.what = event});
  ASSERT_NE(history.find("a"), nullptr);
  EXPECT_EQ(history.find("a")->entries.back().text, "announced leave intent, Lamport time 12");
  event.change = MemberEventKind::leave;
  event.status = MemberStatus::left;
  history.apply({.what = event});
  EXPECT_EQ(history.find("a")->entries.back().text, "left");
}

TEST(MemberHistory, KeepsLongestHeartbeatGapsOfLastDay) {
  MemberHistory history;
  const Instant noon = Instant{} + 100h;
  const auto silent = [&](std::string_view name, Duration length, Instant at) {
    history.apply(trace(TraceKind::heartbeat_resumed, name, "",
                        static_cast<std::uint64_t>(length.count()), at));
  };
  silent("old", 900ms, noon - 25h);
  silent("a", 200ms, noon - 20h);
  silent("a", 300ms, noon - 3h);
  silent("a", 100ms, noon);
  for (int i = 1; i <= 9; ++i) silent("m" + std::to_string(i), i * 10ms, noon);
  const auto silences = history.silences(noon);
  ASSERT_EQ(silences.size(), MemberHistory::silences_max);
  EXPECT_EQ(silences[0].name, "a");
  EXPECT_EQ(silences[0].length, 300ms);
  EXPECT_EQ(silences[0].ended, noon - 3h);
  EXPECT_EQ(silences[1].name, "m9");
  EXPECT_TRUE(history.silences(noon + 25h).empty());
}

TEST(MemberHistory, IsBounded) {
  MemberHistory history;
  for (std::size_t i = 0; i < 3 * MemberHistory::events_max; ++i) {
    history.apply(trace(TraceKind::probe_failed, "first"));
    history.apply(trace(TraceKind::suspect_confirmed, "first", std::to_string(i)));
  }
  EXPECT_EQ(history.find("first")->entries.size(), MemberHistory::events_max);
  EXPECT_EQ(history.find("first")->dropped, 5 * MemberHistory::events_max);
  EXPECT_EQ(history.find("first")->suspicion->accusers.size(), MemberHistory::accusers_max);
  history.apply(trace(TraceKind::probe_failed, "second"));
  history.apply(trace(TraceKind::probe_failed, "first"));
  for (std::size_t i = 0; i + 1 < MemberHistory::names_max; ++i) {
    history.apply(trace(TraceKind::probe_failed, "m" + std::to_string(i)));
  }
  EXPECT_EQ(history.size(), MemberHistory::names_max);
  // The more recently updated member survives eviction.
  EXPECT_NE(history.find("first"), nullptr);
  EXPECT_EQ(history.find("second"), nullptr);
}

TEST(MemberHistory, RecordsPathChangesButNotRepeatedReports) {
  MemberHistory history;
  history.apply({.what = degraded_trace("b", PathState::lossy, 1s)});
  history.apply({.what = degraded_trace("b", PathState::lossy, 1s)});
  history.apply({.what = degraded_trace("b", PathState::tcp_only, 0s)});
  history.apply(trace(TraceKind::path_recovered, "b"));
  const auto& entries = history.find("b")->entries;
  ASSERT_EQ(entries.size(), 3U);
  EXPECT_EQ(entries[0].text, "path from this agent degraded: lossy, detection time 1s");
  EXPECT_EQ(entries[1].text, "path from this agent degraded: tcp-only, detection time SWIM");
  EXPECT_EQ(entries[2].text, "path from this agent recovered, or is no longer observed");
}

TEST(MemberHistory, FailureRemovesDegradedPathWithoutRecoveryEntry) {
  MemberHistory history;
  history.apply({.what = degraded_trace("b", PathState::unreachable, 0s)});
  history.apply(
      {.what = events::Member{
           .change = MemberEventKind::failed, .status = MemberStatus::failed, .name = "b"}});
  history.apply(trace(TraceKind::path_recovered, "b"));
  EXPECT_EQ(history.find("b")->entries.back().text, "failed");
}

}  // namespace
}  // namespace starling::agent
