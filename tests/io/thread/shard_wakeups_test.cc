// Tests that ShardWakeups wakes only the shards that are asleep.
#include "io/thread/shard_wakeups.h"

#include <gtest/gtest.h>

namespace starling::io {
namespace {

class CountingTransport final : public Transport {
 public:
  DatagramTransport& datagrams() override { std::abort(); }
  StreamTransport& streams() override { std::abort(); }
  void wait(Duration) override {}
  void wake() override { ++wakes; }
  Endpoint bound() const override { return {}; }
  std::string_view name() const override { return "counting"; }
  const TransportCounters& counters() const override { return counters_; }
  int wakes = 0;

 private:
  TransportCounters counters_;
};

TEST(ShardWakeups, WakesOnlySleepingShardsInMask) {
  CountingTransport a, b, c;
  ShardWakeups wakeups({&a, &b, &c});
  wakeups.wake(0b111);
  EXPECT_EQ(a.wakes + b.wakes + c.wakes, 0);
  wakeups.prepare_sleep(1);
  wakeups.prepare_sleep(2);
  wakeups.wake(0b011);
  EXPECT_EQ(a.wakes, 0);
  EXPECT_EQ(b.wakes, 1);
  EXPECT_EQ(c.wakes, 0);
  wakeups.finish_sleep(1);
  wakeups.wake(0b111);
  EXPECT_EQ(b.wakes, 1);
  EXPECT_EQ(c.wakes, 1);
  wakeups.wake(0);
  EXPECT_EQ(c.wakes, 1);
}

}  // namespace
}  // namespace starling::io
