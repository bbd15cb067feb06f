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

}  // namespace

}  // namespace starling::io
