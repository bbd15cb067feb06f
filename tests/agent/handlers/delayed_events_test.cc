#include "agent/handlers/delayed_events.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "node/member/base/durations.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct DelayedEventsFixture {
  EventLoop loop;
  std::vector<std::string> due;  // "member-failed+20ms a b"
  // members whose state differs from the delivered event
  std::set<std::string, std::less<>> changed;
  DelayedEvents delayed;

  explicit DelayedEventsFixture(std::string_view handlers, std::size_t waits_max = 100)
      : delayed(loop,
                {.still_applies = [this](MemberEventKind,
                                         std::string_view name) { return !changed.contains(name); },
                 .on_due =
                     [this](const HandlerEvent& event) {
                       std::string text =
                           std::string(event.kind_text()) + "+" + format_duration(event.delay);
                       for (const MemberInfo& member : event.members) text += " " + member.name;
                       due.push_back(text);
                     }},
                waits_max) {
    set_scripts(handlers);
  }
  void set_scripts(std::string_view handlers) {
    delayed.set_scripts(parse_event_script(std::string(handlers) + "=run").value());
  }
  std::size_t deliver(MemberEventKind change, std::initializer_list<std::string> names) {
    HandlerEvent event;
    event.change = change;
    for (const std::string& name : names) event.members.emplace_back().name = name;
    return delayed.on_delivered(event);
  }
  std::vector<std::string> wait_for_all() {
    const Instant until = EventLoop::now() + 60s;
    while (delayed.waits() > 0 && EventLoop::now() < until) loop.run_once(1s);
    return std::exchange(due, {});
  }
};

using Texts = std::vector<std::string>;

// Each wait starts when its event is delivered. If a busy machine separates two events by the
// difference between their delays, either may become due first.
void expect_due(const Texts& due, const Texts& expected, bool delivered_in_time) {
  if (delivered_in_time) {
    EXPECT_EQ(due, expected);
  } else {
    EXPECT_TRUE(std::ranges::is_permutation(due, expected)) << testing::PrintToString(due);
  }
}

TEST(DelayedEvents, DeliversOnlyMembersWhoseStateIsUnchanged) {
  DelayedEventsFixture f("member-failed+20ms,member-failed+40ms,member-leave+30ms,member-join");
  const Instant began = EventLoop::now();
  f.deliver(MemberEventKind::failed, {"a", "b", "c", "d"});
  f.deliver(MemberEventKind::join, {"b"});
  f.deliver(MemberEventKind::leave, {"c"});
  const bool in_time = EventLoop::now() - began < 10ms;
  f.deliver(MemberEventKind::update, {"e"});
  EXPECT_EQ(f.delayed.waits(), 5U);
  expect_due(f.wait_for_all(),
             {"member-failed+20ms a d", "member-leave+30ms c", "member-failed+40ms a d"}, in_time);
  f.deliver(MemberEventKind::failed, {"b"});
  EXPECT_EQ(f.wait_for_all(), (Texts{"member-failed+20ms b", "member-failed+40ms b"}));
}

TEST(DelayedEvents, UpdateDoesNotCancelJoin) {
  DelayedEventsFixture f("member-join+20ms,member-update+10ms");
  const Instant began = EventLoop::now();
  f.deliver(MemberEventKind::join, {"a"});
  f.deliver(MemberEventKind::update, {"a"});
  const bool in_time = EventLoop::now() - began < 10ms;
  expect_due(f.wait_for_all(), {"member-update+10ms a", "member-join+20ms a"}, in_time);
}

// The member has recovered, but its join is undelivered and may never be if it fails again.
TEST(DelayedEvents, RechecksMemberWithUndeliveredChange) {
  DelayedEventsFixture f("member-failed+1ms");
  f.changed = {"a", "b"};
  f.deliver(MemberEventKind::failed, {"a", "b", "c"});
  while (f.due.empty()) f.loop.run_once(1s);
  EXPECT_EQ(f.due, Texts{"member-failed+1ms c"});
  f.changed.clear();
  f.deliver(MemberEventKind::join, {"b"});
  EXPECT_EQ(f.wait_for_all(), (Texts{"member-failed+1ms c", "member-failed+1ms a"}));
}

TEST(DelayedEvents, CancelsWaitsOfRemovedHandlers) {
  DelayedEventsFixture f("member-failed+20ms,member-failed+30ms");
  f.deliver(MemberEventKind::failed, {"a"});
  f.set_scripts("member-failed+30ms,member-failed");
  EXPECT_EQ(f.wait_for_all(), Texts{"member-failed+30ms a"});
  f.deliver(MemberEventKind::failed, {"a"});
  f.set_scripts("*");
  EXPECT_EQ(f.delayed.waits(), 0U);
  EXPECT_EQ(f.deliver(MemberEventKind::failed, {"b"}), 0U);
  EXPECT_EQ(f.delayed.waits(), 0U);
}

TEST(DelayedEvents, WaitsAreBounded) {
  DelayedEventsFixture f("member-failed+1ms", 2);
  EXPECT_EQ(f.deliver(MemberEventKind::failed, {"a", "b", "c"}), 1U);
  EXPECT_EQ(f.deliver(MemberEventKind::failed, {"b"}), 0U) << "replaces the member's existing wait";
  EXPECT_EQ(f.wait_for_all().size(), 2U);
}

}  // namespace
}  // namespace starling::agent
