#include "io/thread/thread.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>

namespace starling::io {
namespace {

TEST(Thread, RunsAndIsJoined) {
  std::atomic<int> runs = 0;
  {
    auto thread = Thread::start([&] { ++runs; });
    ASSERT_TRUE(thread) << thread.error();
    Thread moved = std::move(*thread);
    EXPECT_TRUE(moved.running());
    EXPECT_FALSE(thread->running());
    moved = Thread();
    EXPECT_EQ(runs, 1) << "move assignment must join the replaced thread";
    moved.join();
  }
  EXPECT_EQ(runs, 1);
}

TEST(Thread, ReturnsErrorAtThreadLimit) {
  const pid_t child = fork();
  if (child == 0) {
    // RLIMIT_NPROC counts all threads of a user and does not apply to root.
    const rlimit one{.rlim_cur = 1, .rlim_max = 1};
    if (getuid() == 0 && setuid(65534) != 0) _exit(2);
    setrlimit(RLIMIT_NPROC, &one);
    const auto thread = Thread::start([] {});
    _exit(!thread && thread.error() == "create thread: resource temporarily unavailable" ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace starling::io
