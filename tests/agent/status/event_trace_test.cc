#include "agent/status/event_trace.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

struct Traced {
  EventTrace trace;
  std::string error;
};

Traced traced(EngineFixture& f, const TraceEventRequest& request, MembersMirror& members) {
  std::optional<Traced> answer;
  trace_event(*f.engine, {.members = members, .own_name = "a"}, request,
              [&](const EventTrace& trace, const std::string& error) {
                answer = {trace, error};
              });
  EXPECT_TRUE(f.run_until([&] { return answer.has_value(); }));
  return answer.value_or(Traced{});
}
Traced traced(EngineFixture& f, const TraceEventRequest& request) {
  MembersMirror members{64};
  return traced(f, request, members);
}

TEST(EventTrace, ReportsLocalDeliveryRecords) {
  EngineFixture f("a");
  int sent = 0;
  for (const char* const name : {"first", "second"}) {
    f.engine->commands().send(commands::UserEvent{.name = name, .payload = as_bytes("xyz")},
                              [&](const events::Done&) { ++sent; });
  }
  ASSERT_TRUE(f.run_until([&] { return sent == 2; }));
  const Traced all = traced(f, {.name = "", .sample = 5});
  ASSERT_EQ(all.trace.events.size(), 2U);
  EXPECT_EQ(all.trace.events[0].name, "second");
  const Traced one = traced(f, {.name = "first", .sample = 5});
  ASSERT_EQ(one.trace.events.size(), 1U);
  const TracedEvent& event = one.trace.events[0];
  EXPECT_EQ(event.name, "first");
  EXPECT_EQ(event.payload_bytes, 3U);
  EXPECT_EQ(event.gossip, "tree");
  EXPECT_EQ(event.own.member, "a");
  EXPECT_EQ(event.own.source, "sent");
  EXPECT_GE(event.own.age_us, 0);
  EXPECT_EQ(one.trace.members, 1U);
  EXPECT_EQ(one.trace.asked, 0U);
}

TEST(EventTrace, UnknownNameIsAnError) {
  EngineFixture f("a");
  EXPECT_EQ(traced(f, {.name = "x", .sample = 5}).error, "no recent event has the name \"x\"");
  EXPECT_NE(traced(f, {.name = std::string(100'000, 'x'), .sample = 5}).error, "");
  EXPECT_EQ(traced(f, {}).error, "") << "a list may be empty";
}

// The responder is beyond the first batch of members.
TEST(EventTrace, ResolvesResponderNames) {
  EngineFixture a("a");
  EngineFixture b("b");
  std::optional<Endpoint> address;
  b.on_event = [&](const Event& event) {
    if (const auto* const member = event.as<events::Member>()) address = member->endpoint;
  };
  ASSERT_TRUE(b.run_until([&] { return address.has_value(); }));
  MembersMirror members;
  for (int i = 0; i < 10'000; ++i) {
    const std::string name = "member-" + std::to_string(i);
    members.apply({.change = MemberEventKind::join, .status = MemberStatus::alive, .name = name});
  }
  const std::size_t before = members.size();
  a.on_event = [&](const Event& event) {
    if (const auto* const member = event.as<events::Member>()) members.apply(*member);
  };
  a.engine->commands().send(commands::Join{.at = *address}, [](const events::Done&) {});
  ASSERT_TRUE(a.run_until([&] { return members.size() == before + 2; }));
  a.engine->commands().send(commands::UserEvent{.name = "deploy", .payload = {}},
                            [](const events::Done&) {});
  Traced one;
  ASSERT_TRUE(a.run_until([&] {
    one = traced(a, {.name = "deploy", .sample = 5}, members);
    return !one.trace.reports.empty();
  })) << one.error;
  EXPECT_EQ(one.trace.reports[0].member, "b");
}

}  // namespace
}  // namespace starling::agent
