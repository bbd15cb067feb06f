#include "agent/handlers/handlers.h"

#include <errno.h>
#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace starling::agent {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

std::vector<EventScript> scripts(std::initializer_list<std::string> specs) {
  std::vector<EventScript> all;
  for (const std::string& spec : specs) {
    const auto parsed = parse_event_script(spec);
    EXPECT_TRUE(parsed);
    all.insert(all.end(), parsed->begin(), parsed->end());
  }
  return all;
}

HandlerEvent user(std::string name, std::string payload = "") {
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = std::move(name);
  event.payload = std::move(payload);
  event.time = LamportTime{7};
  return event;
}

class EventHandlersTest : public testing::Test {
 protected:
  EventHandlersTest() {
    // Reap handlers that the agents of earlier tests left running, as designed.
    while (::waitpid(-1, nullptr, 0) > 0) {
    }
    std::string name = testing::TempDir() + "handlersXXXXXX";
    directory_ = ::mkdtemp(name.data());
    ::setenv("HANDLER_DIRECTORY", directory_.c_str(), 1);
    options_.limits.term_grace = seconds(60);  // every script here exits on SIGTERM
    options_.wait_max = std::chrono::hours(1);
    options_.self = [] { return HandlerSelf{"me", {{"role", "db"}}}; };
    options_.on_report = [this](const HandlerReport& report) { reports_.push_back(report); };
    options_.on_slow = [this](const std::string& command) { slow_.push_back(command); };
  }
  ~EventHandlersTest() override {
    std::filesystem::remove_all(directory_);
    EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1);
    EXPECT_EQ(errno, ECHILD) << "a running or zombie child remains";
  }

  bool run_until(const std::function<bool()>& done) {
    for (const Instant end = EventLoop::now() + seconds(60); !done() && EventLoop::now() < end;)
      loop_.run_once(milliseconds(10));
    return done();
  }
  std::vector<HandlerReport> wait_for_reports(std::size_t count) {
    EXPECT_TRUE(run_until([&] { return reports_.size() >= count; }))
        << reports_.size() << " reports instead of " << count;
    return reports_;
  }
  void release() const { std::ofstream(directory_ + "/go") << "now"; }
  std::string read(const std::string& file) const {
    std::ifstream in(directory_ + "/" + file);
    std::ostringstream text;
    text << in.rdbuf();
    return text.str();
  }

  EventHandlers::Options options_;
  const std::string blocked = "until test -e $HANDLER_DIRECTORY/go; do sleep 0.02; done";
  EventLoop loop_;
  Log log_{LogLevel::err, [](std::string_view) {}};
  BacklogPool backlogs_{log_, 4U << 20, {}};
  std::string directory_;
  std::vector<HandlerReport> reports_;
  std::vector<std::string> slow_;
};

TEST_F(EventHandlersTest, RunsARealScriptWithInputAndEnvironment) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts(
      {"user:deploy=cat; echo $SERF_EVENT $SERF_USER_EVENT $SERF_USER_LTIME $SERF_SELF_NAME "
       "$SERF_SELF_ROLE $SERF_TAG_ROLE; test -n \"$PATH\" && echo inherited"}));
  handlers.submit(user("deploy", "payload"));
  handlers.submit(user("other", "payload"));
  const auto reports = wait_for_reports(1);
  EXPECT_TRUE(reports[0].result.succeeded());
  EXPECT_EQ(reports[0].result.output, "payload\nuser deploy 7 me db db\ninherited\n");
  EXPECT_FALSE(reports[0].responds);
  EXPECT_EQ(reports[0].event->name, "deploy");
}

TEST_F(EventHandlersTest, RunsEventsAndScriptsInOrderOneAtATime) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"user=sleep 0.05; echo first $SERF_USER_EVENT >> $HANDLER_DIRECTORY/log",
               "user=echo second $SERF_USER_EVENT >> $HANDLER_DIRECTORY/log"}));
  for (const char* name : {"a", "b", "c"}) handlers.submit(user(name));
  wait_for_reports(6);
  EXPECT_EQ(read("log"), "first a\nsecond a\nfirst b\nsecond b\nfirst c\nsecond c\n");
}

TEST_F(EventHandlersTest, MemberEventsMatchByKind) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"member-failed=echo failed", "member-join,user=cat", "*=echo all"}));
  HandlerEvent event;
  event.change = MemberEventKind::join;
  event.members.resize(1);
  event.members[0].name = "n1";
  event.members[0].address = IpAddress::v4(10, 1, 2, 3);
  handlers.submit(event);
  const auto reports = wait_for_reports(2);
  ASSERT_EQ(reports.size(), 2u);
  EXPECT_EQ(reports[0].result.output, "n1\t10.1.2.3\t\t\n");
  EXPECT_EQ(reports[1].command, "echo all");
}

TEST_F(EventHandlersTest, OnlyFirstSuccessfulOutputRespondsToQuery) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"query:load=echo failed; exit 1", "query:load=true",
                                "query:load=echo one", "query=echo two"}));
  HandlerEvent event = user("load");
  event.kind = HandlerEvent::Kind::query;
  event.query = 99;
  handlers.submit(event);
  const auto reports = wait_for_reports(4);
  std::vector<bool> responds;
  for (const HandlerReport& report : reports) {
    responds.push_back(report.responds);
    EXPECT_EQ(report.event->query, 99u);
  }
  EXPECT_EQ(responds, (std::vector<bool>{false, false, true, false}));
  EXPECT_EQ(reports[2].result.output, "one\n");
}

TEST_F(EventHandlersTest, ReloadAppliesFromNextEvent) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"user=echo old"}));
  handlers.submit(user("a"));
  handlers.set_scripts(scripts({"user=echo new"}));
  handlers.submit(user("b"));
  const auto reports = wait_for_reports(2);
  EXPECT_EQ(reports[0].result.output, "old\n");
  EXPECT_EQ(reports[1].result.output, "new\n");
}

TEST_F(EventHandlersTest, SlowHandlerMissesOnlyItsOwnEventsAndGapsCountThem) {
  options_.wait_max = milliseconds(50);
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"user,member-join=" + blocked, "user=echo fast",
               "gap=echo $STARLING_MISSED $STARLING_MISSED_TYPE $STARLING_HANDLER"}));
  for (std::size_t i = 1; i <= 10; ++i) {
    handlers.submit(user("a", std::string(300'000, 'x')));
    EXPECT_EQ(wait_for_reports(i).back().result.output, "fast\n");
  }
  handlers.submit(HandlerEvent());
  EXPECT_EQ(handlers.dropped(), 7U);
  release();
  std::string gaps;
  for (const HandlerReport& report : wait_for_reports(16))
    gaps += report.event->missed > 0 ? report.result.output : "";
  EXPECT_EQ(gaps, "1 member " + blocked + "\n6 user " + blocked + "\n");
  EXPECT_EQ(backlogs_.bytes(), 0U);
}

TEST_F(EventHandlersTest, EvictedHandlerReceivesAGapBeforeItsNextEvent) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"user,gap=" + blocked + "; echo $SERF_USER_EVENT$STARLING_MISSED"}));
  for (const char* name : {"a", "b", "c"}) handlers.submit(user(name, std::string(300'000, 'x')));
  std::deque<Backlog> others;
  while (!backlogs_.full()) others.emplace_back(backlogs_, "", [] {}).resize(100'000);
  EXPECT_TRUE(others.back().admits(1));
  release();
  wait_for_reports(1);
  handlers.submit(user("d"));
  std::string seen;
  for (const HandlerReport& report : wait_for_reports(3)) seen += report.result.output;
  EXPECT_EQ(seen, "a\n2\nd\n");
}

TEST_F(EventHandlersTest, HandlersOfOnlyMemberEventsKeepTheirOrder) {
  options_.wait_max = {};
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"member-join=" + blocked, "member-leave=true", "*=echo"}));
  handlers.submit({.change = MemberEventKind::join});
  handlers.submit({.change = MemberEventKind::leave});
  wait_for_reports(2);
  release();
  EXPECT_EQ(wait_for_reports(4).back().command, "true");
}

TEST_F(EventHandlersTest, StopLeavesRunningScriptAlive) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  {
    EventHandlers handlers(loop_, backlogs_, options_);
    handlers.set_scripts(scripts(
        {"user=echo begun >>$HANDLER_DIRECTORY/log; until test -e $HANDLER_DIRECTORY/go; do "
         "sleep 0.02; done; echo said; echo done >>$HANDLER_DIRECTORY/log"}));
    for (int i = 0; i < 3; ++i) handlers.submit(user("x"));
    EXPECT_TRUE(run_until([&] { return !read("log").empty() && handlers.unstarted() == 2; }));
    handlers.stop();
    handlers.stop();
    EXPECT_EQ(read("log"), "begun\n");
    handlers.submit(user("late"));
  }
  std::ofstream(directory_ + "/go") << "now";
  while (::waitpid(-1, nullptr, 0) > 0) {
  }
  EXPECT_EQ(read("log"), "begun\ndone\n") << "only the first script runs, and it completes";
  ::prctl(PR_SET_CHILD_SUBREAPER, 0);
}

HandlerEvent query_event(std::string name) {
  HandlerEvent event = user(std::move(name));
  event.kind = HandlerEvent::Kind::query;
  return event;
}

TEST_F(EventHandlersTest, SlowScriptDoesNotBlockQueries) {
  options_.wait_max = milliseconds(50);
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"user,query:slow=until test -e $HANDLER_DIRECTORY/go; do sleep 0.02; "
               "done; echo slow",
               "query:quick=echo quick"}));
  handlers.submit(user("first"));
  handlers.submit(user("second"));
  handlers.submit(query_event("slow"));
  for (int i = 0; i < 3; ++i) handlers.submit(query_event("quick"));
  for (const HandlerReport& report : wait_for_reports(3)) {
    EXPECT_EQ(report.result.output, "quick\n");
    EXPECT_TRUE(report.responds);
  }
  EXPECT_TRUE(run_until([&] { return handlers.unstarted() == 1; }))
      << "events run one at a time, so the second must not have started";
  std::ofstream(directory_ + "/go") << "now";
  wait_for_reports(6);
}

TEST_F(EventHandlersTest, FastEventsAndQueriesKeepTheirOrder) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"*=echo $SERF_EVENT >>$HANDLER_DIRECTORY/log; sleep 0.05; "
               "echo end >>$HANDLER_DIRECTORY/log"}));
  handlers.submit(user("a"));
  handlers.submit(query_event("b"));
  handlers.submit(query_event("c"));
  handlers.submit(user("d"));
  wait_for_reports(4);
  EXPECT_EQ(read("log"), "user\nend\nquery\nend\nquery\nend\nuser\nend\n");
}

TEST_F(EventHandlersTest, LimitsConcurrentQueries) {
  options_.wait_max = {};
  options_.concurrent_queries_max = 2;
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"query=echo >>$HANDLER_DIRECTORY/log; until test -e "
               "$HANDLER_DIRECTORY/go; do sleep 0.02; done"}));
  for (int i = 0; i < 5; ++i) handlers.submit(query_event("q"));
  EXPECT_TRUE(run_until([&] { return handlers.unstarted() == 3; }));
  run_until([end = EventLoop::now() + milliseconds(100)] { return EventLoop::now() > end; });
  EXPECT_EQ(handlers.unstarted(), 3u);
  std::ofstream(directory_ + "/go") << "now";
  wait_for_reports(5);
  EXPECT_EQ(read("log").size(), 5u);
}

TEST_F(EventHandlersTest, SlowAndEndlessScriptsAreReported) {
  std::vector<HandlerReport> reports;
  // On a busy machine the second script may be slow too; retry with longer limits.
  for (int longer = 1; longer <= 64; longer *= 4) {
    reports_.clear();
    slow_.clear();
    options_.limits.slow_after = longer * milliseconds(50);
    options_.limits.time_limit = longer * milliseconds(200);
    EventHandlers handlers(loop_, backlogs_, options_);
    handlers.set_scripts(scripts({"user=sleep 300", "user=echo next"}));
    handlers.submit(user("x"));
    reports = wait_for_reports(2);
    handlers.stop();
    ASSERT_EQ(reports.size(), 2u);
    if (slow_.size() == 1 && reports[1].result.succeeded()) break;
  }
  EXPECT_EQ(reports[0].result.end, ScriptResult::End::timed_out);
  EXPECT_EQ(reports[1].result.output, "next\n");
  EXPECT_EQ(slow_, std::vector<std::string>{"sleep 300"});
}

TEST_F(EventHandlersTest, QueuedScriptsRunOnceInTheNextRun) {
  const std::string command = blocked + "; echo $SERF_USER_EVENT $SERF_USER_LTIME; cat";
  std::string saved;
  {
    EventHandlers handlers(loop_, backlogs_, options_);
    handlers.set_scripts(scripts({"user=" + command, "user:c=removed"}));
    for (const char* name : {"a", "b", "c"}) handlers.submit(user(name, std::string("x\0y", 3)));
    EXPECT_EQ(handlers.running().at(0).command, command);
    handlers.suspend();
    release();
    wait_for_reports(1);
    EXPECT_EQ(handlers.progress().passed, 1U);
    saved = handlers.save();
    handlers.on_saved();
    EXPECT_EQ(handlers.progress().passed, handlers.progress().accepted);
  }
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"user=" + command, "gap=echo $STARLING_MISSED $STARLING_HANDLER"}));
  EXPECT_EQ(handlers.restore(read_message<SavedRuns>(as_bytes(saved)).value()), 1U);
  const auto reports = wait_for_reports(4);
  ASSERT_EQ(reports.size(), 4U);
  EXPECT_EQ(reports[3].result.output, "1 removed\n");
  EXPECT_EQ(reports[1].result.output, std::string("b 7\nx\0y\n", 8));
  EXPECT_EQ(reports[2].result.output, std::string("c 7\nx\0y\n", 8));
}

TEST_F(EventHandlersTest, RefusedEventHasNotPassedUntilItsGapHasStarted) {
  options_.wait_max = {};
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"user=true", "gap=" + blocked}));
  handlers.submit({.kind = HandlerEvent::Kind::gap, .missed = 1});
  for (int i = 0; i < 3; ++i) handlers.submit(user("a", std::string(600'000, 'x')));
  const std::uint64_t refused = handlers.progress().accepted;
  wait_for_reports(2);
  EXPECT_EQ(handlers.dropped(), 1U);
  EXPECT_LT(handlers.progress().passed, refused);
  release();
  wait_for_reports(4);
  EXPECT_GE(handlers.progress().passed, refused);
}

TEST_F(EventHandlersTest, HandlerStopsWaitingForASlowOneBeforeItsBacklogIsFull) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"user:first=" + blocked, "user:a=true"}));
  handlers.submit(user("first"));
  handlers.submit(user("a", std::string(300'000, 'x')));
  EXPECT_EQ(wait_for_reports(1).at(0).command, "true");
  release();
  wait_for_reports(2);
}

TEST_F(EventHandlersTest, ReloadDoesNotRunACommandTwiceAtOnce) {
  options_.wait_max = {};
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(scripts({"member-join=" + blocked}));
  handlers.submit({.change = MemberEventKind::join});
  handlers.set_scripts(scripts({"member-join,user=" + blocked}));
  handlers.submit(user("a"));
  EXPECT_EQ(handlers.progress().passed, 1U);
  release();
  wait_for_reports(2);
}

TEST_F(EventHandlersTest, GapsOfCommandsThatShareAQueueNameTheirCommand) {
  EventHandlers handlers(loop_, backlogs_, options_);
  handlers.set_scripts(
      scripts({"member-join=: a", "member-join=: b", "gap=echo $STARLING_HANDLER"}));
  handlers.submit({.payload = std::string(600'000, 'x')});
  handlers.submit({});
  std::string gaps;
  for (const HandlerReport& report : wait_for_reports(4)) gaps += report.result.output;
  EXPECT_EQ(gaps, ": a\n: b\n");
}

}  // namespace
}  // namespace starling::agent
