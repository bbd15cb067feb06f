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
  ShardWakeups bells({&a, &b, &c});
  bells.wake(0b111);
  EXPECT_EQ(a.wakes + b.wakes + c.wakes, 0);
  bells.lie_down(1);
  bells.lie_down(2);
  bells.wake(0b011);
  EXPECT_EQ(a.wakes, 0);
  EXPECT_EQ(b.wakes, 1);
  EXPECT_EQ(c.wakes, 0);
  bells.get_up(1);
  bells.wake(0b111);
  EXPECT_EQ(b.wakes, 1);
  EXPECT_EQ(c.wakes, 1);
  bells.wake(0);
  EXPECT_EQ(c.wakes, 1);
}

}  // namespace
}  // namespace starling::io
