#include "agent/handlers/ordered_handlers.h"

#include <sys/wait.h>

#include <gtest/gtest.h>

#include "agent/event_router.h"
#include "tests/agent/lone_member.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

class OrderedHandlersTest : public testing::Test {
 protected:
  struct IgnoredOutcome : order::OutcomeListener {
    void on_outcome(std::uint64_t, const order::Outcome&) override {}
  };

  ~OrderedHandlersTest() override {
    release();
    handlers_.stop(60s);
    runner_.stop();
    while (::waitpid(-1, nullptr, 0) > 0) continue;
  }

  // Each script runs in the test's directory.
  void set(std::vector<std::string> specifications) {
    for (std::string& text : specifications) {
      text.insert(text.find('=') + 1, "cd " + directory_.path("") + "; ");
    }
    handlers_.set_scripts(scripts_of(specifications));
    member_.settle();
  }
  void publish(std::string_view topic, std::string_view payload, std::string_view name = "e") {
    ASSERT_TRUE(member_.ordering.publish(
        order_now(),
        {.topic = topic, .name = name, .payload = as_bytes(payload), .starling_only = true},
        std::make_shared<IgnoredOutcome>(), 0));
    member_.settle();
  }
  bool run_until(const std::function<bool()>& done) {
    for (const Instant limit = EventLoop::now() + 60s; !done(); member_.settle()) {
      if (EventLoop::now() > limit) return false;
      loop_.run_once(5ms);
    }
    return true;
  }
  bool file_becomes(const std::string& name, const std::string& text) {
    return run_until([&] { return directory_.read(name) == text; });
  }
  // Ends the scripts that contain `blocked`.
  void release() { directory_.write("released", ""); }
  node::Cursors stored_cursors() { return cursors_; }

  const std::string blocked = "until [ -e released ]; do sleep 0.01; done";
  test::TemporaryDirectory directory_;
  EventLoop loop_;
  Log log_{LogLevel::err, [](std::string_view) {}};
  LoneMember member_;
  BacklogPool backlogs_{log_, 0, {}};
  EventHandlers runner_{loop_, backlogs_, {}};
  node::Cursors cursors_;
  OrderedHandlers handlers_{{.loop = loop_,
                             .log = log_,
                             .ordering = member_.ordering,
                             .runner = runner_,
                             .store =
                                 [this](const std::string& key, const std::string& cursor) {
                                   cursors_[key] = cursor;
                                   if (cursor.empty()) cursors_.erase(key);
                                 }},
                            {}};
};

TEST_F(OrderedHandlersTest, BlockedHandlerLosesNothingAndDelaysNoOther) {
  set({"ordered:t=" + blocked + "; cat >>slow", "ordered=cat >>fast; exit 3"});
  for (const char* payload : {"1", "2", "3"}) publish("t", payload);
  EXPECT_TRUE(file_becomes("fast", "1\n2\n3\n"));
  EXPECT_EQ(handlers_.lags().at("ordered:t"), 3U);
  release();
  EXPECT_TRUE(file_becomes("slow", "1\n2\n3\n"));
  EXPECT_TRUE(run_until([&] { return handlers_.lags().at("ordered:t") == 0; }));
}

TEST_F(OrderedHandlersTest, OnlyHandlerOfFilterKeepsCursorWhenCommandChanges) {
  set({"ordered:t=" + blocked + "; cat >>seen", "ordered:removed=true"});
  for (const char* payload : {"1", "2"}) publish("t", payload);
  set({"ordered:t=sed s/^/new/ >>seen"});
  release();
  EXPECT_TRUE(file_becomes("seen", "1\nnew2\n"));
  EXPECT_EQ(stored_cursors().size(), 1U);
}

TEST_F(OrderedHandlersTest, SecondHandlerOfFilterStartsAtNextEvent) {
  const std::string first = "ordered:t=" + blocked + "; cat >>first";
  set({first});
  for (const char* payload : {"1", "2"}) publish("t", payload);
  set({first, "ordered:t=cat >>second"});
  publish("t", "3");
  release();
  EXPECT_TRUE(file_becomes("first", "1\n2\n3\n"));
  EXPECT_TRUE(file_becomes("second", "3\n"));
}

TEST_F(OrderedHandlersTest, CursorAdvancesOnlyPastFinishedScripts) {
  set({"ordered:t=" + blocked, "ordered=exit 1"});
  publish("t", "1");
  EXPECT_TRUE(run_until([&] { return handlers_.lags().at("ordered") == 0; }));
  handlers_.stop(0s);
  const node::Cursors cursors = stored_cursors();
  EXPECT_EQ(cursors.size(), 2U);
  const auto has_advanced = [](const auto& entry) { return entry.second.contains("@local"); };
  EXPECT_EQ(std::ranges::count_if(cursors, has_advanced), 1);
}

TEST_F(OrderedHandlersTest, OptimisticHandlerSkipsOrderedEvents) {
  set({"optimistic:t=cat >>seen", "ordered:t,optimistic:t=cat >>both"});
  publish("t", "1");
  EXPECT_TRUE(file_becomes("both", "1\n"));
  handlers_.stop(60s);
  EXPECT_EQ(directory_.read("seen"), "");
  EXPECT_EQ(stored_cursors().size(), 2U) << "two filters with one command form one handler";
}

TEST_F(OrderedHandlersTest, EditedHandlerKeepsCursorBesideAnUnchangedOne) {
  set({"ordered:t=" + blocked, "ordered:t=true"});
  for (const char* payload : {"1", "2"}) publish("t", payload);
  set({"ordered:t=cat >>seen", "ordered:t=true"});
  release();
  EXPECT_TRUE(file_becomes("seen", "2\n"));
}

TEST_F(OrderedHandlersTest, UnsequencedBacklogHoldsCheckpointsUntilItIsHandedOver) {
  set({"ordered:t=" + blocked});
  for (const char* payload : {"1", "2", "3"}) publish("t", payload);
  EXPECT_EQ(handlers_.progress().accepted - handlers_.progress().passed, 2U);
  handlers_.stop(0s);
  runner_.suspend();
  handlers_.hand_over();
  EXPECT_EQ(runner_.unstarted(), 2U);
}

}  // namespace
}  // namespace starling::agent
