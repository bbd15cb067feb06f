#include "core/serf/coalesce.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "tests/support/vectors.h"

namespace starling {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Instant start{};
constexpr CoalescePeriods periods{.quantum = seconds(3), .quiescent = seconds(1)};

using Members = MemberCoalescer<std::string>;
using Users = UserCoalescer<std::string>;

MemberEventKind kind_from(std::string_view text) {
  for (std::size_t kind = 0; kind < member_event_kinds; ++kind) {
    if (to_text(static_cast<MemberEventKind>(kind)) == text) {
      return static_cast<MemberEventKind>(kind);
    }
  }
  ADD_FAILURE() << text;
  return {};
}

// Flushes and formats each event as in the recorded rounds: "member-join:[\"a\",\"b\"]".
std::multiset<std::string> flushed(Members& coalescer) {
  std::multiset<std::string> events;
  coalescer.flush([&](MemberEventKind kind, std::vector<std::string>&& members) {
    events.insert(std::string(to_text(kind)) + ":" + nlohmann::json(members).dump());
  });
  return events;
}
std::vector<std::string> flushed(Users& coalescer) {
  std::vector<std::string> events;
  coalescer.flush([&](std::string&& event) { events.push_back(std::move(event)); });
  return events;
}

// Serf never clears its table of latest events, so every later flush reports a member again if its
// latest event is an update. starling does not copy that. This lists the round number and the
// repeated event of each such echo. All other recorded output must match.
const std::multimap<std::size_t, std::string> echoes = {{9, R"(member-update:["c"])"},
                                                        {10, R"(member-update:["c"])"}};

TEST(MemberCoalescer, MatchesSerfRecording) {
  Members coalescer(periods, {});
  const auto rounds = test::load_vectors("serf.json")["coalesce_member_rounds"];
  ASSERT_EQ(rounds.size(), 13u);
  for (std::size_t round = 0; round < rounds.size(); ++round) {
    SCOPED_TRACE("round " + std::to_string(round) + " " + rounds[round].dump());
    for (const std::string event : rounds[round]["in"]) {
      const std::size_t colon = event.find(':');
      const std::string name = event.substr(colon + 1);
      ASSERT_TRUE(coalescer.add(kind_from(event.substr(0, colon)), name, std::string(name), start));
    }
    std::multiset<std::string> expected = rounds[round]["flushed"];
    const auto [first, last] = echoes.equal_range(round);
    for (auto echo = first; echo != last; ++echo) {
      const auto at = expected.find(echo->second);
      ASSERT_NE(at, expected.end());
      expected.erase(at);
    }
    EXPECT_EQ(flushed(coalescer), expected);
  }
}

TEST(UserCoalescer, MatchesSerfRecording) {
  Users coalescer(periods, 100);
  for (const auto& round : test::load_vectors("serf.json")["coalesce_user_rounds"]) {
    SCOPED_TRACE(round.dump());
    for (const std::string event : round["in"]) {  // NAME@TIME:PAYLOAD
      const std::size_t at = event.find('@');
      ASSERT_TRUE(coalescer.add(LamportTime{std::stoull(event.substr(at + 1))}, event.substr(0, at),
                                event, start));
    }
    // Serf's order of names is unspecified.
    std::vector<std::string> events = flushed(coalescer);
    std::ranges::sort(events);
    EXPECT_EQ(events, round["flushed"].get<std::vector<std::string>>());
  }
}

TEST(CoalesceTimer, ExpiresAtQuiescenceOrEndOfQuantum) {
  CoalesceTimer timer(periods);
  EXPECT_EQ(timer.due(), std::nullopt);
  timer.event(start);
  EXPECT_EQ(timer.due(), start + seconds(1));
  timer.event(start + milliseconds(900));
  EXPECT_EQ(timer.due(), start + milliseconds(1900));
  timer.event(start + milliseconds(2500));
  EXPECT_EQ(timer.due(), start + seconds(3));
  timer.stop();
  EXPECT_EQ(timer.due(), std::nullopt);
  timer.event(start + seconds(10));
  EXPECT_EQ(timer.due(), start + seconds(11));
}

TEST(MemberCoalescer, FailureThenLeaveReportsOnlyLeave) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::failed, "a", "a", start);
  coalescer.add(MemberEventKind::leave, "a", "a again", start);
  EXPECT_EQ(coalescer.due(), start + seconds(1));
  EXPECT_EQ(flushed(coalescer), (std::multiset<std::string>{R"(member-leave:["a again"])"}));
  EXPECT_EQ(coalescer.due(), std::nullopt);
  EXPECT_TRUE(flushed(coalescer).empty());
}

TEST(MemberCoalescer, JoinThenUpdateReportsJoinWithNewestTags) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::join, "a", "a", start);
  coalescer.add(MemberEventKind::update, "a", "a with tags", start);
  coalescer.add(MemberEventKind::update, "b", "b with tags", start);
  EXPECT_EQ(flushed(coalescer), (std::multiset<std::string>{R"(member-join:["a with tags"])",
                                                            R"(member-update:["b with tags"])"}));
  // The failure is never reported, so the rejoin is a repeat and only the update remains.
  coalescer.add(MemberEventKind::failed, "a", "a", start);
  coalescer.add(MemberEventKind::join, "a", "a", start);
  coalescer.add(MemberEventKind::update, "a", "a again", start);
  EXPECT_EQ(flushed(coalescer), (std::multiset<std::string>{R"(member-update:["a again"])"}));
  coalescer.add(MemberEventKind::join, "c", "c", start);
  coalescer.add(MemberEventKind::update, "c", "c", start);
  coalescer.add(MemberEventKind::failed, "c", "c", start);
  EXPECT_EQ(flushed(coalescer), (std::multiset<std::string>{R"(member-failed:["c"])"}));
}

TEST(MemberCoalescer, RefusesWhenFullUntilFlushed) {
  Members coalescer(periods, {.members_max = 2, .remembered_max = 100});
  EXPECT_TRUE(coalescer.add(MemberEventKind::join, "a", "a", start));
  EXPECT_TRUE(coalescer.add(MemberEventKind::join, "b", "b", start));
  EXPECT_FALSE(coalescer.add(MemberEventKind::join, "c", "c", start));
  EXPECT_TRUE(coalescer.add(MemberEventKind::failed, "a", "a", start));
  EXPECT_EQ(flushed(coalescer).size(), 2u);
  EXPECT_TRUE(coalescer.add(MemberEventKind::join, "c", "c", start));
}

TEST(MemberCoalescer, LastReportedEvictsOldestNames) {
  LastReported last(8);
  for (int name = 0; name < 9; ++name) {
    EXPECT_TRUE(last.report(std::to_string(name), MemberEventKind::join));
  }
  EXPECT_LE(last.size(), 8u);
  EXPECT_TRUE(last.report("0", MemberEventKind::join));   // forgotten
  EXPECT_FALSE(last.report("8", MemberEventKind::join));  // known
}

// The wait of an urgent event. flushed_at() returns the events that are due at `time`.
constexpr Duration soon = milliseconds(10);

std::vector<std::string> flushed_at(Members& coalescer, Duration time) {
  std::vector<std::string> events;
  coalescer.flush_due(start + time, [&](MemberEventKind kind, std::vector<std::string>&& members) {
    events.push_back(std::string(to_text(kind)) + ":" + nlohmann::json(members).dump());
  });
  return events;
}
using Reports = std::vector<std::string>;

TEST(MemberCoalescer, FlushesUrgentFailuresTogetherBeforeOtherEvents) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::failed, "slow", "slow", start);
  coalescer.add(MemberEventKind::failed, "b", "b", start + milliseconds(1), soon);
  coalescer.add(MemberEventKind::failed, "a", "a", start + milliseconds(9), soon);
  EXPECT_EQ(coalescer.due(), start + milliseconds(11));
  EXPECT_EQ(flushed_at(coalescer, milliseconds(10)), Reports{});
  EXPECT_EQ(flushed_at(coalescer, milliseconds(11)), Reports{R"(member-failed:["a","b"])"});
  EXPECT_EQ(coalescer.due(), start + seconds(1));
  EXPECT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-failed:["slow"])"});
  EXPECT_EQ(coalescer.due(), std::nullopt);
}

TEST(MemberCoalescer, HeldFailureAndRecoveryCancelOut) {
  Members coalescer(periods, {});
  // The coalescer has no record of an earlier join.
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  coalescer.add(MemberEventKind::join, "a", "a", start + milliseconds(9), soon);
  EXPECT_EQ(coalescer.due(), std::nullopt);
  EXPECT_TRUE(flushed(coalescer).empty());
  // Changed tags are still reported.
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  coalescer.add(MemberEventKind::join, "a", "a with tags", start, soon);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{});
  EXPECT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-update:["a with tags"])"});
  // A recovery followed by another failure also cancels out.
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{R"(member-failed:["a"])"});
  coalescer.add(MemberEventKind::join, "a", "a", start, soon);
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  EXPECT_TRUE(flushed(coalescer).empty());
  coalescer.add(MemberEventKind::join, "a", "a", start, soon);
  coalescer.add(MemberEventKind::update, "a", "a with tags", start);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{R"(member-join:["a with tags"])"});
}

TEST(MemberCoalescer, OrdinaryJoinThatEndsAHeldFailureReportsItsChange) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::join, "a", "a", start);
  ASSERT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-join:["a"])"});
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  coalescer.add(MemberEventKind::join, "a", "a in another cell", start);
  EXPECT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-update:["a in another cell"])"});
}

TEST(MemberCoalescer, UrgentFailureReplacesOlderPendingEvent) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::join, "a", "a", start);
  coalescer.add(MemberEventKind::failed, "a", "a", start, soon);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{R"(member-failed:["a"])"});
  EXPECT_EQ(flushed_at(coalescer, seconds(3)), Reports{}) << "its join would be out of order";
  // After a quick recovery, the pending join is reported at its normal time.
  coalescer.add(MemberEventKind::join, "b", "b", start);
  coalescer.add(MemberEventKind::failed, "b", "b", start, soon);
  coalescer.add(MemberEventKind::join, "b", "b", start, soon);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{});
  EXPECT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-join:["b"])"});
  // A leave replaces the held failure and is reported at its normal time.
  coalescer.add(MemberEventKind::failed, "b", "b", start, soon);
  coalescer.add(MemberEventKind::leave, "b", "b", start);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{});
  EXPECT_EQ(flushed_at(coalescer, seconds(1)), Reports{R"(member-leave:["b"])"});
}

TEST(MemberCoalescer, ShortWaitDoesNotFlushLongerWait) {
  Members coalescer(periods, {});
  coalescer.add(MemberEventKind::failed, "long", "long", start, 10 * soon);
  coalescer.add(MemberEventKind::failed, "short", "short", start, soon);
  EXPECT_EQ(flushed_at(coalescer, soon), Reports{R"(member-failed:["short"])"});
  EXPECT_EQ(coalescer.due(), start + 10 * soon);
  coalescer.add(MemberEventKind::failed, "late", "late", start + 9 * soon + milliseconds(1), soon);
  EXPECT_EQ(flushed_at(coalescer, 10 * soon), Reports{R"(member-failed:["late","long"])"});
}

TEST(MemberCoalescer, RefusesUrgentEventsWhenFull) {
  Members coalescer(periods, {.members_max = 1, .remembered_max = 100});
  EXPECT_TRUE(coalescer.add(MemberEventKind::failed, "a", "a", start, soon));
  EXPECT_FALSE(coalescer.add(MemberEventKind::failed, "b", "b", start, soon));
  EXPECT_TRUE(coalescer.add(MemberEventKind::join, "c", "c", start));
  EXPECT_FALSE(coalescer.add(MemberEventKind::leave, "a", "a", start))
      << "the table of non-urgent events is full";
  EXPECT_EQ(flushed(coalescer).size(), 2u);
}

// For any mix of urgent and normal events, no kind but update is reported twice in a row, and the
// last report matches the member's final state.
TEST(MemberCoalescer, RandomSequencesReportFinalStateWithoutRepeats) {
  std::mt19937 random(7);
  const auto one_of = [&](unsigned count) { return static_cast<unsigned>(random() % count); };
  for (int run = 0; run < 3'000; ++run) {
    Members coalescer(periods, {});
    std::vector<MemberEventKind> reported;
    const auto on_event = [&](MemberEventKind kind, std::vector<std::string>&&) {
      EXPECT_TRUE(reported.empty() || reported.back() != kind || kind == MemberEventKind::update);
      reported.push_back(kind);
    };
    Duration time{};
    MemberEventKind state = MemberEventKind::leave;  // current state: join, leave or failed
    for (int step = 0; step < 12; ++step) {
      time += one_of(3) == 0 ? milliseconds(one_of(2'000)) : milliseconds(one_of(12));
      coalescer.flush_due(start + time, on_event);
      MemberEventKind next = MemberEventKind::join;
      if (state == MemberEventKind::join) {
        next = std::array{MemberEventKind::failed, MemberEventKind::leave,
                          MemberEventKind::update}[one_of(3)];
      } else if (state == MemberEventKind::failed && one_of(4) == 0) {
        next = MemberEventKind::leave;
      }
      const bool may_be_urgent =
          next == MemberEventKind::failed ||
          (next == MemberEventKind::join && state == MemberEventKind::failed);
      const Duration wait = may_be_urgent && one_of(4) != 0 ? soon : Duration::zero();
      coalescer.add(next, "a", std::string(1, "xy"[one_of(2)]), start + time, wait);
      if (next != MemberEventKind::update) state = next;
    }
    coalescer.flush(on_event);
    std::erase(reported, MemberEventKind::update);
    const MemberEventKind last = reported.empty() ? MemberEventKind::leave : reported.back();
    EXPECT_EQ(to_text(last), to_text(state)) << "run " << run;
  }
}

TEST(UserCoalescer, KeepsNewestPerNameWithinCapacity) {
  Users coalescer(periods, 2);
  EXPECT_TRUE(coalescer.add(LamportTime{5}, "a", "a5", start));
  EXPECT_TRUE(coalescer.add(LamportTime{5}, "a", "a5 too", start));
  EXPECT_FALSE(coalescer.add(LamportTime{5}, "a", "a5 again", start));
  EXPECT_TRUE(coalescer.add(LamportTime{4}, "a", "older: dropped", start));
  EXPECT_TRUE(coalescer.add(LamportTime{6}, "a", "a6", start));
  EXPECT_TRUE(coalescer.add(LamportTime{1}, "b", "b1", start));
  EXPECT_FALSE(coalescer.add(LamportTime{1}, "c", "c1", start));
  EXPECT_EQ(flushed(coalescer), (std::vector<std::string>{"b1", "a6"}));
  EXPECT_EQ(coalescer.due(), std::nullopt);
  EXPECT_TRUE(coalescer.add(LamportTime{1}, "c", "c1", start));
}

TEST(UserCoalescer, ComparesNoTimeOfAFleetEventWithThatOfAnotherEvent) {
  Users coalescer(periods, 100);
  coalescer.add(LamportTime{20}, "a", "cell", start, 7);
  coalescer.add(LamportTime{5}, "a", "fleet wins", start, 8, true);
  coalescer.add(LamportTime{19}, "a", "older in the cell", start, 9);
  coalescer.add(LamportTime{50}, "b", "fleet", start, 8, true);
  coalescer.add(LamportTime{21}, "b", "cell wins", start, 7);
  coalescer.add(LamportTime{49}, "b", "older in the fleet", start, 9, true);
  EXPECT_EQ(flushed(coalescer), (std::vector<std::string>{"fleet wins", "cell wins"}));
  coalescer.add(LamportTime{50}, "a", "first", start, 7, true);
  coalescer.add(LamportTime{5}, "b", "second", start, 7);
  EXPECT_EQ(flushed(coalescer), (std::vector<std::string>{"first", "second"}));
}

TEST(UserCoalescer, EventsOfOneSenderWithOneTimeAreCoalescedAndKeepTheirOrder) {
  Users coalescer(periods, 100);
  coalescer.add(LamportTime{1}, "stop", "stop", start, 7);
  coalescer.add(LamportTime{1}, "deploy", "v3", start, 7);
  coalescer.add(LamportTime{1}, "deploy", "other sender", start, 8);
  coalescer.add(LamportTime{1}, "deploy", "v4", start, 7);
  EXPECT_EQ(flushed(coalescer), (std::vector<std::string>{"stop", "other sender", "v4"}));
}

}  // namespace
}  // namespace starling
