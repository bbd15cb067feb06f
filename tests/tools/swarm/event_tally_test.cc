#include "tools/swarm/event_tally.h"

#include <gtest/gtest.h>

namespace starling::agent::swarm {
namespace {

Event member_event(std::string_view name, std::optional<MemberEventKind> change) {
  return {.at = Instant{} + std::chrono::seconds(2),
          .what = events::Member{.change = change, .name = name}};
}

Event suspicion(std::string_view name) {
  return {.at = Instant{} + std::chrono::seconds(2),
          .what = events::Trace{.kind = TraceKind::suspect_started, .name = name}};
}

class EventTallyTest : public testing::Test {
 protected:
  Population population_{100, 4};
  EventTally event_tally_{population_, 2};
};

TEST_F(EventTallyTest, CountsOnlyFailedEventsAsFailures) {
  for (const MemberEventKind kind :
       {MemberEventKind::join, MemberEventKind::failed, MemberEventKind::leave,
        MemberEventKind::update, MemberEventKind::reap}) {
    event_tally_.on_event(member_event("m0000001", kind));
  }
  event_tally_.on_event(member_event("m0000001", std::nullopt));
  const EventCounts& seen = event_tally_.event_counts();
  EXPECT_EQ(seen.events, 6u);
  EXPECT_EQ(seen.failed, 1u);
}

TEST_F(EventTallyTest, ExpectedFailuresAreNotFalsePositives) {
  population_.excuse(7, true);
  event_tally_.on_event(member_event("m0000007", MemberEventKind::failed));
  event_tally_.on_event(suspicion("m0000007"));
  EXPECT_EQ(event_tally_.event_counts().false_failures, 0u);
  event_tally_.on_event(member_event("m0000008", MemberEventKind::failed));
  event_tally_.on_event(suspicion("m0000008"));
  EXPECT_EQ(event_tally_.event_counts().false_failures, 1u);
  population_.excuse_all(true);
  event_tally_.on_event(member_event("m0000008", MemberEventKind::failed));
  EXPECT_EQ(event_tally_.event_counts().false_failures, 1u);
  EXPECT_EQ(event_tally_.event_counts().failed, 3u);
}

TEST_F(EventTallyTest, ForwardsEventsToTracker) {
  auto tracker = std::make_shared<StepTracker>(
      StepTracker::Setting{.expected = MemberEventKind::failed, .members = 100, .engines = 4},
      std::vector<std::uint32_t>{7});
  tracker->applied(7, Instant{} + std::chrono::seconds(1));
  event_tally_.set_tracker(tracker);
  event_tally_.on_event(suspicion("m0000007"));
  event_tally_.on_event(member_event("m0000007", MemberEventKind::failed));
  EXPECT_EQ(tracker->reported_count(2), 1u);
  EXPECT_EQ(tracker->reported_count(1), 0u);
  EXPECT_EQ(tracker->result({false, false, true, false}).suspicion.count(), 1u);
  event_tally_.set_tracker(nullptr);
  event_tally_.on_event(member_event("m0000007", MemberEventKind::failed));
}

TEST_F(EventTallyTest, IgnoresUnknownMembersAndOtherEvents) {
  event_tally_.on_event(member_event("outsider", MemberEventKind::failed));
  event_tally_.on_event(member_event("m0000100", MemberEventKind::failed));  // out of range
  EXPECT_EQ(event_tally_.event_counts().unknown_members, 2u);
  EXPECT_EQ(event_tally_.event_counts().failed, 0u);
  event_tally_.on_event({.what = events::User{.name = "deploy"}});
  EXPECT_EQ(event_tally_.event_counts().events, 3u);
  event_tally_.on_event({.what = events::Trace{.kind = TraceKind::probe, .name = "m0000001"}});
  EXPECT_EQ(event_tally_.event_counts().events, 3u);
}

}  // namespace
}  // namespace starling::agent::swarm
