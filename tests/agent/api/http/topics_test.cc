#include "agent/api/http/topics.h"

#include "tests/agent/api/http/pages_fixture.h"

namespace starling::agent {
namespace {

// Returns the output since the previous read.
std::string more(RecordedResponse& stream) {
  stream.body.clear();
  stream.read_available();
  return stream.body;
}

TEST(Topics, CountsAreSentOnlyOnChange) {
  PagesFixture f;
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=counts");
  starling::Stats stats;
  stats.members_alive = 3;
  f.readings.add(EventLoop::now(), stats);
  EXPECT_EQ(more(stream),
            "event: counts\ndata: {\"alive\": 3, \"leaving\": 0, \"left\": 0, \"failed\": 0, "
            "\"suspicions\": 0}\n\n");
  f.readings.add(EventLoop::now(), stats);
  EXPECT_EQ(more(stream), "");
  EXPECT_NE(call_route(f.routes, "/v1/stream?topics=counts").body.find("\"alive\": 3"),
            std::string::npos);
}

TEST(Topics, MembersSendsListThenChanges) {
  PagesFixture f;
  for (int i = 0; i < 2000; ++i) f.mirror.apply(joined("m" + std::to_string(i)));
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=members&list=true&name=m.*");
  std::size_t members = 0;
  for (std::size_t at = 0; (at = stream.body.find("event: member\n", at)) != std::string::npos;
       ++at)
    ++members;
  EXPECT_EQ(members, 2000U);
  EXPECT_TRUE(stream.body.ends_with("event: listed\ndata: {}\n\n"));
  f.mirror.apply(joined("other"));
  f.mirror.apply(member_event("m7", MemberStatus::failed, MemberEventKind::failed));
  f.mirror.apply(member_event("m8", MemberStatus::leaving, std::nullopt));
  f.mirror.apply(reaped("m7"));
  const std::string updates = more(stream);
  EXPECT_EQ(updates.find("other"), std::string::npos);
  EXPECT_NE(updates.find("{\"change\": \"failed\", \"member\": {\"name\": \"m7\""),
            std::string::npos);
  EXPECT_NE(updates.find("{\"change\": \"status\", \"member\": {\"name\": \"m8\""),
            std::string::npos);
  EXPECT_NE(updates.find("{\"change\": \"reap\", \"member\": {\"name\": \"m7\""),
            std::string::npos);
  EXPECT_EQ(call_route(f.routes, "/v1/stream?topics=members&name=(").status, 400U);
}

// Matching for milliseconds on each of many simultaneous changes would stall the agent.
TEST(Topics, SlowExpressionEndsStream) {
  PagesFixture f;
  RecordedResponse slow = call_route(f.routes, "/v1/stream?topics=members&name=(.?){1000}z");
  const std::string name(100, 'x');
  for (int i = 0; i < 20'000; ++i) f.mirror.apply(joined(name + std::to_string(i)));
  EXPECT_EQ(more(slow), "event: reload\ndata: {}\n\n");
  EXPECT_TRUE(slow.ended);
}

TEST(Topics, EventsAndQueriesAreEscapedAndSentOnce) {
  PagesFixture f;
  RecordedResponse both = call_route(f.routes, "/v1/stream?topics=events,queries");
  RecordedResponse queries = call_route(f.routes, "/v1/stream?topics=queries");
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = "deploy\nevent: forged";
  event.payload = "v\"42";
  f.events.notify(event);
  EXPECT_EQ(more(both),
            "event: event\ndata: {\"name\": \"deploy\\nevent: forged\", \"time\": 0, \"payload\": "
            "\"v\\\"42\"}\n\n");
  EXPECT_EQ(more(queries), "");
  event.position.emplace().already_delivered = true;
  f.events.notify(event);
  EXPECT_EQ(more(both), "") << "a redelivery that adds the position is not sent";
  event.position.reset();
  event.kind = HandlerEvent::Kind::query;
  f.events.notify(event);
  EXPECT_TRUE(more(queries).starts_with("event: query\n"));
}

TEST(Topics, PreviewsAreShortAndEndAtACharacter) {
  PagesFixture f;
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=previews");
  ASSERT_EQ(stream.status, 200U);
  const std::string text(79, 'x');
  f.events.notify({.kind = HandlerEvent::Kind::query, .name = text + "yz", .payload = text + "€"});
  EXPECT_EQ(more(stream), "event: preview\ndata: {\"kind\": \"query\", \"name\": \"" + text +
                              "y\", \"bytes\": 82, \"payload\": \"" + text + "\"}\n\n");
}

TEST(Topics, PreviewsAboveTheRateLimitBecomeOneGap) {
  PagesFixture f;
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=previews");
  ASSERT_EQ(stream.status, 200U);
  for (int second = 0; second < 2; ++second) {
    for (int i = 0; i < 1'000; ++i) f.events.notify({.kind = HandlerEvent::Kind::user});
    f.readings.add(EventLoop::now(), {});
    EXPECT_TRUE(more(stream).ends_with("event: preview-gap\ndata: {\"count\": 980}\n\n"));
  }
}

TEST(Topics, PreviewClientThatDoesNotReadPausesNoLogAndGetsAGap) {
  PagesFixture f;
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=previews");
  ASSERT_EQ(stream.status, 200U);
  const HandlerEvent event{.kind = HandlerEvent::Kind::user, .payload = std::string(32'768, 'x')};
  for (int second = 0; second < 10'000; ++second) {
    f.events.notify(event);
    f.readings.add(EventLoop::now(), {});
  }
  EXPECT_FALSE(f.service.backlogs().lags());
  EXPECT_EQ(f.service.backlogs().missed_by_clients, 0U);
  const std::string buffered = more(stream);
  EXPECT_LT(buffered.size(), 65U << 10);
  f.readings.add(EventLoop::now(), {});
  const std::string omitted = std::to_string(10'000 - std::ranges::count(buffered, '{'));
  EXPECT_EQ(more(stream), "event: preview-gap\ndata: {\"count\": " + omitted + "}\n\n");
  f.events.notify(event);
  EXPECT_TRUE(more(stream).starts_with("event: preview\n"));
}

TEST(Topics, SuspicionsIncludeRow) {
  PagesFixture f;
  f.mirror.apply(joined("x"));
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=suspicions");
  f.suspect("x", "a");
  EXPECT_EQ(more(stream),
            "event: suspicion\ndata: {\"change\": \"suspected\", \"name\": \"x\", \"row\": 0, "
            "\"by\": \"a\"}\n\n");
}

TEST(Topics, StatsAreSentImmediatelyAndOnEachReading) {
  PagesFixture f;
  RecordedResponse stream = call_route(f.routes, "/v1/stream?topics=stats");
  const auto has_stats = [&] {
    return more(stream).contains("event: stats\ndata: {\"node\":\"a\"");
  };
  EXPECT_TRUE(f.run_until(has_stats));
  f.readings.add(EventLoop::now(), {});
  EXPECT_TRUE(f.run_until(has_stats));
}

TEST(Topics, AliveFilterStillReportsFailure) {
  for (const std::string list : {"true", "false"}) {
    PagesFixture f;
    f.mirror.apply(joined("early"));
    RecordedResponse stream =
        call_route(f.routes, "/v1/stream?topics=members&status=alive&list=" + list);
    f.mirror.apply(joined("late"));
    EXPECT_EQ(more(stream).find("matches"), std::string::npos);
    for (const char* const name : {"early", "late"}) {
      f.mirror.apply(member_event(name, MemberStatus::failed, MemberEventKind::failed));
      EXPECT_TRUE(more(stream).ends_with(", \"matches\": false}\n\n")) << name << ' ' << list;
      f.mirror.apply(reaped(name));
      EXPECT_EQ(more(stream), "");
    }
  }
}

}  // namespace
}  // namespace starling::agent
