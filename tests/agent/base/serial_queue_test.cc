#include "agent/base/serial_queue.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

// Records job starts and ends. A job named "quick" ends inside `begin`.
struct DirectMessages {
  std::vector<std::string> seen;
  SerialQueue<std::string> jobs{[this](const std::string& job) {
    seen.push_back("+" + job);
    if (job == "quick") end();
  }};
  std::vector<std::string> when_told;  // jobs that the next completion callback adds
  void end() {
    jobs.end([this](const std::string& job) {
      for (const std::string& more : std::exchange(when_told, {})) jobs.add(more);
      seen.push_back("-" + job);
    });
  }
};

TEST(SerialQueue, StartsNextJobAfterCurrentEnds) {
  DirectMessages notes;
  notes.jobs.add("a");
  notes.jobs.add("b");
  EXPECT_EQ(notes.seen, std::vector<std::string>{"+a"});
  EXPECT_EQ(notes.jobs.current(), "a");
  EXPECT_EQ(notes.jobs.size(), 2U);
  notes.end();
  notes.end();
  EXPECT_EQ(notes.seen, (std::vector<std::string>{"+a", "-a", "+b", "-b"}));
  EXPECT_FALSE(notes.jobs.busy());
  EXPECT_EQ(notes.jobs.size(), 0U);
}

TEST(SerialQueue, CompletionCallbackMayAddJobs) {
  DirectMessages notes;
  notes.jobs.add("a");
  notes.when_told = {"b", "quick", "c"};
  notes.end();
  EXPECT_EQ(notes.seen, (std::vector<std::string>{"+a", "-a", "+b"}))
      << "no job may start before the completion callback returns";
  notes.end();
  EXPECT_EQ(notes.seen,
            (std::vector<std::string>{"+a", "-a", "+b", "-b", "+quick", "-quick", "+c"}));
}

// Each job ends inside `begin` and adds the next one. The stack must not grow.
TEST(SerialQueue, SynchronousJobsDoNotGrowStack) {
  std::size_t left = 1'000'000;
  SerialQueue<int>* self = nullptr;
  SerialQueue<int> jobs([&](int) {
    self->end([&](int) {
      if (--left > 0) self->add(0);
    });
  });
  self = &jobs;
  jobs.add(0);
  EXPECT_EQ(left, 0U);
}

}  // namespace
}  // namespace starling::agent
