#include "agent/status/transport_monitor.h"

#include <gtest/gtest.h>

#include "io/open.h"

namespace starling::agent {
namespace {

TEST(TransportMonitor, SumsShardsAndWarnsOncePerIntervalWithoutOmittingLosses) {
  const auto shards = io::open_shard_transport({.bind = {IpAddress::v4(127, 0, 0, 1), 0},
                                                .choice = io::TransportChoice::sockets,
                                                .shards = 2})
                          .value();
  TransportMonitor monitor;
  for (const io::Opened& shard : shards) monitor.add(*shard.transport);
  std::vector<std::string> lines;
  Log log(LogLevel::warn, [&](std::string_view line) { lines.emplace_back(line); });
  log.open_gate();
  monitor.check(Instant(), log);
  for (int second = 0; second <= 60; ++second) {
    for (const io::Opened& shard : shards) {
      std::array<TxPacket, 1> without_address;
      ASSERT_EQ(shard.transport->datagrams().borrow(without_address), 1U);
      without_address[0].bytes = 1;
      shard.transport->datagrams().send(without_address);
    }
    monitor.check(Instant(std::chrono::seconds(second)), log);
  }
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_TRUE(lines[0].contains(" transport_send_failed=2")) << lines[0];
  EXPECT_TRUE(lines[1].contains(" transport_send_failed=120")) << lines[1];
  MetricSink sink;
  monitor.collect(sink);
  Tags numbers = sink.stats();
  EXPECT_EQ(numbers["transport_send_failed"], "122");
  EXPECT_EQ(numbers["transport_link_up"], "1");
}

}  // namespace
}  // namespace starling::agent
