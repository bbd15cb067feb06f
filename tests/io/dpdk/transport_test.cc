#include "io/dpdk/transport.h"

#include <sys/resource.h>

#include "tests/io/conformance/streams.h"
#include "tests/io/conformance/waiting.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

INSTANTIATE_TEST_SUITE_P(Dpdk, WaitConformance, testing::Values(dpdk_kind()), name_of);
INSTANTIATE_TEST_SUITE_P(Dpdk, StreamConformance, testing::Values(dpdk_kind()), name_of);

class DpdkTransportTest : public StreamConformance {};
INSTANTIATE_TEST_SUITE_P(Dpdk, DpdkTransportTest, testing::Values(dpdk_kind()), name_of);

TEST_P(DpdkTransportTest, CountsKernelStreams) {
  open_pair();
  if (IsSkipped()) return;
  EXPECT_EQ(a.transport->counters().streams_dialled, 1U);
  EXPECT_EQ(b.transport->counters().streams_accepted, 1U);
  EXPECT_EQ(a.transport->name(), "dpdk");
}

TEST_P(DpdkTransportTest, IdleWaitUsesLittleCpu) {
  OPEN(a);
  const auto cpu_time = [] {
    rusage usage{};
    ::getrusage(RUSAGE_THREAD, &usage);
    return std::chrono::seconds(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           std::chrono::microseconds(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
  };
  const auto before = cpu_time();
  const Instant until = MonotonicClock::now() + std::chrono::milliseconds(300);
  while (MonotonicClock::now() < until) a.transport->wait(std::chrono::milliseconds(100));
  // A busy loop would use the full 300 ms.
  EXPECT_LT(cpu_time() - before, std::chrono::milliseconds(150));
}

// A kernel transport that counts the calls that would be system calls.
struct CountingKernel final : Transport, StreamTransport {
  DatagramTransport& datagrams() override { return real->datagrams(); }
  StreamTransport& streams() override { return *this; }
  void wait(Duration) override {}
  void wake() override { ++calls; }
  Endpoint bound() const override { return real->bound(); }
  std::string_view name() const override { return real->name(); }
  const TransportCounters& counters() const override { return real->counters(); }
  void submit(std::span<const StreamOp>) override {}
  std::size_t deliver(Sink&) override {
    ++calls;
    return events;
  }

  std::unique_ptr<Transport> real = kernel_transport({.bind = loopback_v4()});
  std::int64_t calls = 0;
  std::size_t events = 0;
};

TEST_P(DpdkTransportTest, ChecksIdleKernelSocketsOnATimerAndActiveOnesInEachPoll) {
  NEED_EAL();
  auto owned = std::make_unique<CountingKernel>();
  CountingKernel& kernel = *owned;
  const DpdkTransport::Devices devices{ring_pair().a, std::nullopt};
  const auto transport = DpdkTransport::create({}, devices, std::move(owned)).value();
  const Instant before = MonotonicClock::now();
  ASSERT_TRUE(until([&] { return kernel.calls >= 20; },
                    [&] {
                      for (int i = 0; i < 1000; ++i) {
                        transport->wake();
                        transport->streams().deliver(a.seen);
                      }
                    }));
  EXPECT_LE(kernel.calls, 1 + (MonotonicClock::now() - before) / std::chrono::microseconds(250));
  kernel.events = 1;
  transport->streams().submit({});
  for (int i = 0; i < 10; ++i) EXPECT_EQ(transport->streams().deliver(a.seen), 1U);
}

}  // namespace

}  // namespace starling::io
