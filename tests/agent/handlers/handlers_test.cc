#include "agent/handlers/handlers.h"

#include <errno.h>
#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <sstream>
#include <thread>

#include "tests/agent/timeouts.h"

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
    options_.on_report = [this](const HandlerReport& report) {
      const std::lock_guard lock(mutex_);
      reports_.push_back(report);
    };
    options_.on_slow = [this](const std::string& command) {
      const std::lock_guard lock(mutex_);
      slow_.push_back(command);
    };
  }
  ~EventHandlersTest() override {
    std::filesystem::remove_all(directory_);
    EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1);
    EXPECT_EQ(errno, ECHILD) << "a running or zombie child remains";
  }

  std::vector<HandlerReport> wait_for_reports(std::size_t count) {
    std::vector<HandlerReport> reports;
    const bool arrived = eventually([&] {
      const std::lock_guard lock(mutex_);
      reports = reports_;
      return reports.size() >= count;
    });
    EXPECT_TRUE(arrived) << reports.size() << " reports instead of " << count;
    return reports;
  }
  std::string read(const std::string& file) const {
    std::ifstream in(directory_ + "/" + file);
    std::ostringstream text;
    text << in.rdbuf();
    return text.str();
  }

  EventHandlers::Options options_;
  HandlerSelf self_{"me", {{"role", "db"}}};
  std::string directory_;
  std::mutex mutex_;
  std::vector<HandlerReport> reports_;
  std::vector<std::string> slow_;
};

TEST_F(EventHandlersTest, RunsARealScriptWithInputAndEnvironment) {
  EventHandlers handlers(options_);
  handlers.set_scripts(scripts(
      {"user:deploy=cat; echo $SERF_EVENT $SERF_USER_EVENT $SERF_USER_LTIME $SERF_SELF_NAME "
       "$SERF_SELF_ROLE $SERF_TAG_ROLE; test -n \"$PATH\" && echo inherited"}));
  EXPECT_TRUE(handlers.submit(user("deploy", "payload"), self_));
  EXPECT_TRUE(handlers.submit(user("other", "payload"), self_));
  const auto reports = wait_for_reports(1);
  EXPECT_TRUE(reports[0].result.succeeded());
  EXPECT_EQ(reports[0].result.output, "payload\nuser deploy 7 me db db\ninherited\n");
  EXPECT_FALSE(reports[0].responds);
  EXPECT_EQ(reports[0].event->name, "deploy");
}

TEST_F(EventHandlersTest, RunsEventsAndScriptsInOrderOneAtATime) {
  EventHandlers handlers(options_);
  handlers.set_scripts(
      scripts({"user=sleep 0.05; echo first $SERF_USER_EVENT >> $HANDLER_DIRECTORY/log",
               "user=echo second $SERF_USER_EVENT >> $HANDLER_DIRECTORY/log"}));
  for (const char* name : {"a", "b", "c"}) EXPECT_TRUE(handlers.submit(user(name), self_));
  wait_for_reports(6);
  EXPECT_EQ(read("log"), "first a\nsecond a\nfirst b\nsecond b\nfirst c\nsecond c\n");
}

TEST_F(EventHandlersTest, MemberEventsMatchByKind) {
  EventHandlers handlers(options_);
  handlers.set_scripts(
      scripts({"member-failed=echo failed", "member-join,user=cat", "*=echo all"}));
  HandlerEvent event;
  event.change = MemberEventKind::join;
  event.members.resize(1);
  event.members[0].name = "n1";
  event.members[0].address = IpAddress::v4(10, 1, 2, 3);
  EXPECT_TRUE(handlers.submit(event, self_));
  const auto reports = wait_for_reports(2);
  ASSERT_EQ(reports.size(), 2u);
  EXPECT_EQ(reports[0].result.output, "n1\t10.1.2.3\t\t\n");
  EXPECT_EQ(reports[1].command, "echo all");
}

TEST_F(EventHandlersTest, OnlyFirstSuccessfulOutputRespondsToQuery) {
  EventHandlers handlers(options_);
  handlers.set_scripts(scripts({"query:load=echo failed; exit 1", "query:load=true",
                                "query:load=echo one", "query=echo two"}));
  HandlerEvent event = user("load");
  event.kind = HandlerEvent::Kind::query;
  event.query = 99;
  EXPECT_TRUE(handlers.submit(event, self_));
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
  EventHandlers handlers(options_);
  handlers.set_scripts(scripts({"user=echo old"}));
  EXPECT_TRUE(handlers.submit(user("a"), self_));
  handlers.set_scripts(scripts({"user=echo new"}));
  EXPECT_TRUE(handlers.submit(user("b"), self_));
  const auto reports = wait_for_reports(2);
  EXPECT_EQ(reports[0].result.output, "old\n");
  EXPECT_EQ(reports[1].result.output, "new\n");
}

TEST_F(EventHandlersTest, FullQueueDropsAndCountsEvents) {
  options_.events_max = 3;
  EventHandlers handlers(options_);
  handlers.set_scripts(scripts(
      {"user:slow=until test -e $HANDLER_DIRECTORY/go; do sleep 0.02; done", "user:fast=true"}));
  EXPECT_TRUE(handlers.submit(user("slow"), self_));
  int refused = 0;
  for (int i = 0; i < 10; ++i) refused += handlers.submit(user("fast"), self_) ? 0 : 1;
  EXPECT_GE(refused, 7);  // 8 if the worker has not dequeued the slow event yet
  EXPECT_EQ(handlers.dropped(), static_cast<std::uint64_t>(refused));
  EXPECT_TRUE(handlers.submit(user("unmatched"), self_));
  EXPECT_LE(handlers.pending(), 4u);
  std::ofstream(directory_ + "/go") << "now";
  wait_for_reports(static_cast<std::size_t>(11 - refused));
}

TEST_F(EventHandlersTest, StopLeavesRunningScriptAlive) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  {
    EventHandlers handlers(options_);
    handlers.set_scripts(scripts(
        {"user=echo begun >>$HANDLER_DIRECTORY/log; until test -e $HANDLER_DIRECTORY/go; do "
         "sleep 0.02; done; echo said; echo done >>$HANDLER_DIRECTORY/log"}));
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(handlers.submit(user("x"), self_));
    EXPECT_TRUE(eventually([&] { return !read("log").empty() && handlers.unstarted() == 2; }));
    handlers.stop();
    handlers.stop();
    EXPECT_EQ(read("log"), "begun\n");
    EXPECT_FALSE(handlers.submit(user("late"), self_));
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
  options_.query_wait_max = milliseconds(50);
  EventHandlers handlers(options_);
  handlers.set_scripts(
      scripts({"user,query:slow=until test -e $HANDLER_DIRECTORY/go; do sleep 0.02; "
               "done; echo slow",
               "query:quick=echo quick"}));
  EXPECT_TRUE(handlers.submit(user("first"), self_));
  EXPECT_TRUE(handlers.submit(user("second"), self_));
  EXPECT_TRUE(handlers.submit(query_event("slow"), self_));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(handlers.submit(query_event("quick"), self_));
  for (const HandlerReport& report : wait_for_reports(3)) {
    EXPECT_EQ(report.result.output, "quick\n");
    EXPECT_TRUE(report.responds);
  }
  // The last query stays pending until its report callback returns.
  EXPECT_TRUE(eventually([&] { return handlers.pending() == 3 && handlers.unstarted() == 1; }))
      << "events run one at a time, so the second must not have started";
  std::ofstream(directory_ + "/go") << "now";
  wait_for_reports(6);
}

TEST_F(EventHandlersTest, FastEventsAndQueriesKeepTheirOrder) {
  options_.query_wait_max = std::chrono::hours(1);
  EventHandlers handlers(options_);
  handlers.set_scripts(
      scripts({"*=echo $SERF_EVENT >>$HANDLER_DIRECTORY/log; sleep 0.05; "
               "echo end >>$HANDLER_DIRECTORY/log"}));
  EXPECT_TRUE(handlers.submit(user("a"), self_));
  EXPECT_TRUE(handlers.submit(query_event("b"), self_));
  EXPECT_TRUE(handlers.submit(query_event("c"), self_));
  EXPECT_TRUE(handlers.submit(user("d"), self_));
  wait_for_reports(4);
  EXPECT_EQ(read("log"), "user\nend\nquery\nend\nquery\nend\nuser\nend\n");
}

TEST_F(EventHandlersTest, LimitsConcurrentQueries) {
  options_.query_wait_max = {};
  options_.concurrent_queries_max = 2;
  EventHandlers handlers(options_);
  handlers.set_scripts(
      scripts({"query=echo >>$HANDLER_DIRECTORY/log; until test -e "
               "$HANDLER_DIRECTORY/go; do sleep 0.02; done"}));
  for (int i = 0; i < 5; ++i) EXPECT_TRUE(handlers.submit(query_event("q"), self_));
  EXPECT_TRUE(eventually([&] { return handlers.unstarted() == 3; }));
  std::this_thread::sleep_for(milliseconds(100));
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
    EventHandlers handlers(options_);
    handlers.set_scripts(scripts({"user=sleep 300", "user=echo next"}));
    EXPECT_TRUE(handlers.submit(user("x"), self_));
    reports = wait_for_reports(2);
    handlers.stop();
    ASSERT_EQ(reports.size(), 2u);
    if (slow_.size() == 1 && reports[1].result.succeeded()) break;
  }
  EXPECT_EQ(reports[0].result.end, ScriptResult::End::timed_out);
  EXPECT_EQ(reports[1].result.output, "next\n");
  EXPECT_EQ(slow_, std::vector<std::string>{"sleep 300"});
}

}  // namespace
}  // namespace starling::agent
