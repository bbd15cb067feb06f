#include "agent/event_router.h"

#include <fstream>

#include "tests/agent/service_fixture.h"
#include "tests/node/member/member_event.h"
#include "tests/node/member/path_trace.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct EventRouterFixture : BackendFixture {
  std::vector<std::string> delivered;
  EventRouter router;

  explicit EventRouterFixture(std::vector<std::string> handlers = {},
                              std::string detect_others = "")
      : BackendFixture("a"),
        router({.config = with(std::move(handlers), std::move(detect_others)),
                .loop = loop,
                .log = log,
                .metrics = metrics,
                .members = members,
                .history = history,
                .query_manager = engine->member().queries(),
                .member_services = member_services,
                .bench_tally = service.bench_tally(),
                .backlogs = service.backlogs(),
                .node = node,
                .tags = [this]() -> const Tags& { return service.tags(); }}) {
    engine->hooks().on_event = [this](const Event& event, MemberStatus before) {
      router.on_event(event, before);
    };
    router.listen([this](const HandlerEvent& event, bool coalesce) {
      delivered.push_back(std::string(event.kind_text()) + " " +
                          (event.members.empty() ? event.name : event.members.front().name) +
                          (coalesce ? " coalesced" : ""));
    });
  }
  const Config& with(std::vector<std::string> handlers, std::string detect_others) {
    config.detect_others = std::move(detect_others);
    config.event_handlers = std::move(handlers);
    return config;
  }
  void route(const Event& event) { engine->member().route(event); }
  bool logged(std::string_view text) const {
    return std::ranges::any_of(
        log.ring(), [&](const LogLine& line) { return line.text.find(text) != std::string::npos; });
  }
};

Event user_event_named(std::string_view name, bool coalesce) {
  return {.what = events::User{.coalesce = coalesce, .name = name}};
}

TEST(EventRouter, DeliversEventsToListenersAndLog) {
  EventRouterFixture f;
  f.route(user_event_named("later", true));
  f.route(user_event_named("now", false));
  EXPECT_EQ(f.delivered, std::vector<std::string>{"user now"});
  f.route({.what = joined("b")});
  EXPECT_EQ(f.delivered.size(), 1U) << "coalescable events must be buffered";
  EXPECT_TRUE(f.members.find("b")) << "the mirror must be updated immediately";
  f.router.flush();
  std::ranges::sort(f.delivered);
  EXPECT_EQ(f.delivered,
            (std::vector<std::string>{"member-join b", "user later coalesced", "user now"}));
  EXPECT_TRUE(f.logged("[INFO] serf: EventMemberJoin: b 127.0.0.1"));
  EXPECT_TRUE(f.logged("[INFO] agent: Received event: user-event: later"));
}

TEST(EventRouter, ListenerReadsInPlaceAndGetsCopyOnlyIfItDeclines) {
  EventRouterFixture f;
  const std::string_view payload = "payload";
  std::string copies;
  f.router.listen([&](const HandlerEvent& event, bool) { copies += event.name + event.payload; },
                  [&](const UserEventView& view) {
                    return view.payload.data() == payload.data() && view.name == "taken";
                  });
  for (const char* name : {"taken", "declined "})
    f.route({.what = events::User{.name = name, .payload = as_bytes(payload)}});
  EXPECT_EQ(copies, "declined payload");
}

TEST(EventRouter, StampedEventsPassThroughOrderingFirst) {
  std::string counted;
  EventRouterFixture f;
  f.metrics.add_sink([&](std::string_view line) { counted += line; }, "host");
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  write_fields(Stamp{.topic = "web", .sender = "b", .run = 1, .number = 1, .timestamp = 5}, out);
  f.route({.what = events::User{.name = "deploy", .stamp = out.written()}});
  f.route({.what = events::User{.name = "auxiliary", .stamp = as_bytes("\x06")}});
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 1; }));
  EXPECT_TRUE(f.delivered.empty());
  f.router.on_ordered(f.ordered[0]);
  EXPECT_EQ(f.delivered, std::vector<std::string>{"user deploy"});
  f.router.flush();
  EXPECT_TRUE(counted.contains("serf.events.deploy"));
  EXPECT_FALSE(counted.contains("auxiliary"));
}

TEST(EventRouter, DetectTagShortensCoalescing) {
  EventRouterFixture f;
  const std::string_view detect =
      "\xff\x81\xa6"
      "detect\xa5"
      "100ms";
  const std::string_view dry_run =
      "\xff\x81\xa6"
      "detect\xad"
      "100ms,dry-run";
  const auto send_event = [&](std::string_view name, MemberStatus status, MemberEventKind change,
                              std::string_view meta) {
    events::Member event = member_event(name, status, change);
    event.meta = as_bytes(meta);
    f.route({.what = event});
  };
  for (const char* name : {"plain", "tried", "urgent"}) f.route({.what = joined(name)});
  f.router.flush();
  f.delivered.clear();
  send_event("plain", MemberStatus::failed, MemberEventKind::failed, "");
  send_event("tried", MemberStatus::failed, MemberEventKind::failed, dry_run);
  send_event("urgent", MemberStatus::failed, MemberEventKind::failed, detect);
  EXPECT_TRUE(f.run_until([&] { return !f.delivered.empty(); }));
  EXPECT_EQ(f.delivered.front(), "member-failed urgent");
  send_event("urgent", MemberStatus::alive, MemberEventKind::join, detect);
  EXPECT_TRUE(f.run_until([&] { return f.delivered.size() == 3; }));
  std::ranges::sort(f.delivered);
  EXPECT_EQ(f.delivered, (std::vector<std::string>{"member-failed plain", "member-failed urgent",
                                                   "member-join urgent"}));
}

TEST(EventRouter, DetectOthersShortensCoalescing) {
  EventRouterFixture f({}, "20ms");
  f.route({.what = joined("b")});
  f.router.flush();
  f.route({.what = joined("late")});
  f.route({.what = member_event("b", MemberStatus::failed, MemberEventKind::failed)});
  EXPECT_TRUE(f.run_until([&] { return f.delivered.size() == 2; }));
  EXPECT_EQ(f.delivered.back(), "member-failed b");
}

TEST(EventRouter, RunsHandlers) {
  const test::TemporaryDirectory directory;
  EventRouterFixture f(
      {"user:now=echo $SERF_SELF_NAME $SERF_TAG_ROLE >> " + directory.path("seen")});
  f.route(user_event_named("now", false));
  EXPECT_TRUE(f.run_until([&] { return f.logged("agent: Event 'user' script output"); }));
  EXPECT_EQ(directory.read("seen"), "a web\n");
}

// Three members fail and one recovers. Then a reload removes the handler.
TEST(EventRouter, DelayedHandlersRunOnlyForMembersStillFailed) {
  const test::TemporaryDirectory directory;
  const std::string handler =
      "member-failed+50ms=(echo $SERF_EVENT; cut -f1) >> " + directory.path("seen");
  EventRouterFixture f({handler});
  const auto fail = [&](std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) f.route({.what = joined(name)});
    f.router.flush();
    for (const std::string_view name : names) {
      f.route({.what = member_event(name, MemberStatus::failed, MemberEventKind::failed)});
    }
    f.router.flush();
  };
  fail({"b", "c", "d"});
  f.route({.what = joined("c")});  // still buffered for coalescing
  EXPECT_TRUE(f.run_until([&] { return f.logged("agent: Event 'member-failed' script output"); }));
  EXPECT_EQ(directory.read("seen"), "member-failed\nb\nd\n");
  fail({"e"});
  f.router.set_handlers({});
  const Instant later = EventLoop::now() + 200ms;
  f.run_until([&] { return EventLoop::now() > later; });
  f.router.set_handlers({handler});
  fail({"f"});
  EXPECT_TRUE(f.run_until([&] { return directory.read("seen").ends_with("f\n"); }));
  EXPECT_EQ(directory.read("seen"), "member-failed\nb\nd\nmember-failed\nf\n");
}

TEST(EventRouter, TraceLogLinesAreRateLimited) {
  EventRouterFixture f;
  LogLimiter limiter;
  f.log.limit_by(&limiter);
  const std::size_t before = f.log.ring().size();
  const Event trace{.what = events::Trace{.kind = TraceKind::packet_dropped}};
  for (int i = 0; i < 200; ++i) f.route(trace);
  EXPECT_GT(f.log.ring().size(), before);
  EXPECT_LT(f.log.ring().size(), before + 100);
}

TEST(EventRouter, DegradedPathIsNoWarningAboutItsMember) {
  EventRouterFixture f;
  f.route({.what = joined("b")});
  f.route({.what = degraded_trace("b", PathState::lossy, 1s)});
  EXPECT_FALSE(f.logged("[WARN]"));
}

TEST(EventRouter, BurstIsLoggedAsOneSumAndBenchmarkEventsAreNotDelivered) {
  EventRouterFixture f;
  f.route({.what = events::User{.name = "load", .benchmark = true}});
  for (int i = 0; i < 1000; ++i) f.route(user_event_named("now", false));
  f.router.flush();
  EXPECT_EQ(f.delivered, std::vector<std::string>(1000, "user now"));
  EXPECT_TRUE(f.logged("Received further user events: count=950"));
}

TEST(EventRouter, BenchmarkEventsAndGapsReachTally) {
  EventRouterFixture f;
  f.service.bench_tally().open(0, {}, std::array<std::uint64_t, 1>{7});
  const std::array<std::byte, BenchHeader::bytes> payload{};
  f.route({.what = events::User{.payload = payload, .benchmark = true}});
  f.route({.what = events::Gap{.count = 3, .sender = 7}});
  EXPECT_EQ(f.service.bench_tally().report().received, 1U);
  EXPECT_EQ(f.service.bench_tally().report().in_gaps, 3U);
}

TEST(EventRouter, GapHandlersReceiveEngineGapsAndOverflowOfTheirQueue) {
  const test::TemporaryDirectory directory;
  // Each handler has its own file, because the two may overlap.
  const std::string seen = " >> " + directory.path("seen");
  EventRouterFixture f(
      {"gap=echo $SERF_EVENT $STARLING_MISSED $STARLING_SENDER >> " + directory.path("gaps"),
       "user=until [ -e " + directory.path("go") + " ]; do sleep 0.01; done; wc -c" + seen});
  f.route({.what = events::Gap{.count = 3, .name = "b"}});
  EXPECT_EQ(f.delivered, std::vector<std::string>{"gap b"});
  EXPECT_TRUE(f.logged("[WARN] agent: Missed user events: sender=b count=3"));
  const std::string payload(16U << 20, '\n');
  for (int i = 0; i < 5; ++i) {
    f.route({.what = events::User{.name = "large", .payload = as_bytes(payload)}});
  }
  EXPECT_EQ(f.router.handlers().dropped(), 1U);
  std::ofstream(directory.path("go")).put('x');
  const std::string sizes = "16777216\n16777216\n16777216\n16777216\n";
  EXPECT_TRUE(f.run_until([&] {
    return directory.read("gaps").ends_with("gap 1\n") &&
           directory.read("seen").size() >= sizes.size();
  }));
  EXPECT_EQ(directory.read("gaps"), "gap 3 b\ngap 1\n");
  EXPECT_EQ(directory.read("seen"), sizes);
}

}  // namespace
}  // namespace starling::agent
