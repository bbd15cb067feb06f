#include "node/member/base/serial_queue.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace starling::member {
namespace {

// Records job starts and ends. A job named "quick" ends inside `begin`.
struct JobRecorder {
  std::vector<std::string> seen;
  SerialQueue<std::string> jobs{[this](const std::string& job) {
    seen.push_back("+" + job);
    if (job == "quick") end();
  }};
  std::vector<std::string> add_on_completion;  // jobs that the next completion callback adds
  void end() {
    jobs.end([this](const std::string& job) {
      for (const std::string& more : std::exchange(add_on_completion, {})) jobs.add(more);
      seen.push_back("-" + job);
    });
  }
};

TEST(SerialQueue, StartsNextJobAfterCurrentEnds) {
  JobRecorder recorder;
  recorder.jobs.add("a");
  recorder.jobs.add("b");
  EXPECT_EQ(recorder.seen, std::vector<std::string>{"+a"});
  EXPECT_EQ(recorder.jobs.current(), "a");
  EXPECT_EQ(recorder.jobs.size(), 2U);
  recorder.end();
  recorder.end();
  EXPECT_EQ(recorder.seen, (std::vector<std::string>{"+a", "-a", "+b", "-b"}));
  EXPECT_FALSE(recorder.jobs.busy());
  EXPECT_EQ(recorder.jobs.size(), 0U);
}

TEST(SerialQueue, CompletionCallbackMayAddJobs) {
  JobRecorder recorder;
  recorder.jobs.add("a");
  recorder.add_on_completion = {"b", "quick", "c"};
  recorder.end();
  EXPECT_EQ(recorder.seen, (std::vector<std::string>{"+a", "-a", "+b"}))
      << "no job may start before the completion callback returns";
  recorder.end();
  EXPECT_EQ(recorder.seen,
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
}  // namespace starling::member
