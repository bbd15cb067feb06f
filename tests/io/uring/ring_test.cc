#include "io/uring/ring.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <atomic>
#include <cerrno>
#include <fstream>
#include <thread>

#include "io/clock.h"
#include "io/file.h"
#include "tests/io/conformance/harness.h"

namespace starling::io {

namespace {

class RingTest : public testing::Test {
 protected:
  void SetUp() override {
    if (const auto unsupported_reason = Ring::unsupported_reason())
      GTEST_SKIP() << *unsupported_reason;
    auto made = Ring::create();
    ASSERT_TRUE(made) << made.error();
    ring = std::move(*made);
  }
  std::unique_ptr<Ring> ring;
};

TEST_F(RingTest, TagRoundTrips) {
  const RingTag tag{RingTag::Kind::writable, 65'535, 0xdead'beef};
  const RingTag back = RingTag::from(tag.packed());
  EXPECT_EQ(back.kind, tag.kind);
  EXPECT_EQ(back.slot, tag.slot);
  EXPECT_EQ(back.serial, tag.serial);
}

TEST_F(RingTest, CompletesMoreOperationsThanQueueSize) {
  ring->start();
  std::uint32_t next = 0, seen = 0;
  for (unsigned i = 0; i < 4 * ring->submissions_max(); ++i) {
    io_uring_prep_nop(ring->prepare({RingTag::Kind::read, 0, next++}));
  }
  ring->submit();
  ring->take([&](RingTag tag, int result, unsigned) {
    EXPECT_EQ(tag.serial, seen++);
    EXPECT_EQ(result, 0);
  });
  EXPECT_EQ(seen, next);
}

TEST_F(RingTest, WaitReturnsAfterTimeout) {
  ring->start();
  const Instant before = MonotonicClock::now();
  ring->wait(std::chrono::milliseconds(20));
  const Duration took = MonotonicClock::now() - before;
  EXPECT_GE(took, std::chrono::milliseconds(15));
  EXPECT_LT(took, std::chrono::seconds(30));
}

TEST_F(RingTest, ThreadThatCallsStartIsOwner) {
  EXPECT_FALSE(ring->owned_by_this_thread());
  std::thread([&] {
    ring->start();
    EXPECT_TRUE(ring->owned_by_this_thread());
  }).join();
  EXPECT_FALSE(ring->owned_by_this_thread());
}

TEST_F(RingTest, CancelAllCancelsSubmittedAndPreparedOperations) {
  ring->start();
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  char byte = 0;
  for (std::uint32_t i = 0; i < 3; ++i) {
    io_uring_prep_read(ring->prepare({RingTag::Kind::read, 0, i}), ends[0], &byte, 1, 0);
  }
  ring->submit();
  // Prepared but not submitted: this read must not start after the cancellation.
  io_uring_prep_read(ring->prepare({RingTag::Kind::read, 0, 3}), ends[0], &byte, 1, 0);
  ring->cancel_all();
  int cancelled = 0;
  ring->take([&](RingTag, int result, unsigned) { cancelled += result == -ECANCELED ? 1 : 0; });
  EXPECT_EQ(cancelled, 4);
  ::close(ends[0]);
  ::close(ends[1]);
}

// Returns the word after `key` in a file of /proc.
std::string proc_value(const std::string& path, std::string_view key) {
  std::ifstream file(path);
  std::string word;
  while (file >> word && word != key) {
  }
  file >> word;
  return word;
}

// The kernel reports only the whole system's tasks in I/O wait, so the test uses many threads.
TEST_F(RingTest, WaitIsNotIoWaitWithOrWithoutKernelSupport) {
  for (const bool old_kernel : {false, true}) {
    const File event(::eventfd(0, EFD_CLOEXEC));
    std::array<std::atomic<int>, 12> ids{};
    std::vector<std::thread> threads;
    for (std::atomic<int>& id : ids) {
      threads.emplace_back([&] {
        const auto own = Ring::create().value();
        if (old_kernel) own->get()->features &= (1u << 17) - 1;
        own->start();
        io_uring_prep_poll_add(own->prepare({}), event.descriptor(), POLLIN);
        id = ::gettid();
        own->wait(2 * io_test_timeout);
        EXPECT_TRUE(own->completed());
      });
    }
    const auto idle = [&] {
      for (const int id : ids) {
        if (proc_value("/proc/self/task/" + std::to_string(id) + "/status", "State:") != "S")
          return false;
      }
      return std::stoul(proc_value("/proc/stat", "procs_blocked")) < ids.size();
    };
    EXPECT_TRUE(until(idle, [] { ::usleep(1'000); }));
    ::eventfd_write(event.descriptor(), 1);
    for (std::thread& thread : threads) thread.join();
  }
}

}  // namespace

}  // namespace starling::io
