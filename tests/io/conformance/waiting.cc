#include "tests/io/conformance/waiting.h"

#include <thread>

namespace starling::io {

namespace {

using std::chrono::milliseconds;

TEST_P(WaitConformance, ReturnsAfterTimeout) {
  // A new thread, because the kernel interrupts the threads that used an io_uring instance some
  // time after an earlier test has closed it.
  std::thread([&] {
    Side a;
    OPEN(a);
    const Instant before = MonotonicClock::now();
    // A single wait may return early, so check the total of several.
    for (int i = 0; i < 5; ++i) a.transport->wait(milliseconds(20));
    const Duration took = MonotonicClock::now() - before;
    EXPECT_GE(took, milliseconds(70));
    EXPECT_LT(took, io_test_timeout / 2);
  }).join();
}

TEST_P(WaitConformance, DoesNotSleepForZeroOrNegativeTimeout) {
  Side a;
  OPEN(a);
  // The scheduler may delay one attempt, but not all of them.
  Duration shortest = Duration::max();
  for (int i = 0; i < 10; ++i) {
    const Instant before = MonotonicClock::now();
    a.transport->wait(Duration::zero());
    a.transport->wait(milliseconds(-5));
    shortest = std::min(shortest, MonotonicClock::now() - before);
  }
  EXPECT_LT(shortest, std::chrono::seconds(1));
}

TEST_P(WaitConformance, AWakeBeforeTheWaitIsNotLost) {
  Side a;
  OPEN(a);
  for (const Duration at_most : {io_test_timeout, Duration::max()}) {
    a.transport->wake();
    const Instant before = MonotonicClock::now();
    a.transport->wait(at_most);
    EXPECT_LT(MonotonicClock::now() - before, io_test_timeout / 2);
  }
}

TEST_P(WaitConformance, AWakeSeenWhileReceivingEndsTheNextWait) {
  Side a;
  OPEN(a);
  a.transport->wake();
  std::array<RxPacket, 4> burst;
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(a.transport->datagrams().receive(burst), 0U);
    EXPECT_EQ(a.transport->streams().deliver(a.seen), 0U);
  }
  const Instant before = MonotonicClock::now();
  a.transport->wait(io_test_timeout);
  EXPECT_LT(MonotonicClock::now() - before, io_test_timeout / 2);
}

TEST_P(WaitConformance, AnotherThreadWakesTheWaiter) {
  Side a;
  OPEN(a);
  for (int i = 0; i < 20; ++i) {
    std::thread waker([&] {
      std::this_thread::sleep_for(milliseconds(2));
      a.transport->wake();
    });
    const Instant before = MonotonicClock::now();
    a.transport->wait(io_test_timeout);
    EXPECT_LT(MonotonicClock::now() - before, io_test_timeout / 2);
    waker.join();
  }
}

TEST_P(WaitConformance, ADatagramWakesTheWaiter) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  const Endpoint to = a.transport->bound();
  std::thread sender([&] {
    std::this_thread::sleep_for(milliseconds(10));
    send_text(*b.transport, to, "knock");
  });
  const Instant before = MonotonicClock::now();
  a.transport->wait(io_test_timeout);
  EXPECT_LT(MonotonicClock::now() - before, io_test_timeout / 2);
  sender.join();
  EXPECT_EQ(receive_texts(*a.transport, 1).size(), 1U);
}

TEST_P(WaitConformance, TransportCanBeHandedToAnotherThread) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  const Endpoint to = b.transport->bound();
  std::thread shard([&] {
    send_text(*a.transport, to, "from the shard");
    a.transport->leave();
  });
  shard.join();
  const auto seen = receive_texts(*b.transport, 1);
  ASSERT_EQ(seen.size(), 1U);
  EXPECT_EQ(seen[0].text, "from the shard");
}

TEST_P(WaitConformance, AddressCanBeReboundAfterLeave) {
  Side a;
  OPEN(a);
  for (int i = 0; i < 5; ++i) {
    const Endpoint bound = a.transport->bound();
    a.poll_once();
    a.transport->leave();
    a.transport.reset();
    TransportKind::Result again =
        GetParam().open({.bind = bound, .bind_timeout = Duration::zero()});
    ASSERT_NE(again.transport, nullptr) << again.skip;
    EXPECT_EQ(again.transport->bound(), bound);
    a.transport = std::move(again.transport);
  }
}

}  // namespace

}  // namespace starling::io
