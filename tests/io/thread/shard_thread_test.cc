#include "io/thread/shard_thread.h"

#include <gtest/gtest.h>

#include <set>

#include "io/open.h"
#include "io/thread/doorbell.h"
#include "tests/io/conformance/harness.h"
#include "tests/io/thread/scripted_shard.h"

namespace starling::io {

namespace {

using std::chrono::milliseconds;

std::unique_ptr<Transport> loopback_transport() {
  auto opened = open_transport({.bind = loopback_v4()});
  EXPECT_TRUE(opened) << opened.error();
  return std::move(opened->transport);
}

TEST(ShardThread, EchoesDatagramsAndStreams) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  auto thread = ShardThread::start(shard, *transport, [] {}, {});
  ASSERT_TRUE(thread) << thread.error();

  Side client{loopback_transport(), {}};
  for (int i = 0; i < 300; ++i) send_text(*client.transport, transport->bound(), std::to_string(i));
  EXPECT_EQ(receive_texts(*client.transport, 300).size(), 300U);

  client.connect(StreamId{1}, transport->bound());
  ASSERT_TRUE(until([&] { return client.seen.count(StreamEvent::Kind::connected) == 1; },
                    [&] { client.poll_once(); }));
  client.write(StreamId{1}, "hello");
  ASSERT_TRUE(until([&] { return client.seen.count(StreamEvent::Kind::closed) == 1; },
                    [&] { client.poll_once(); }));
  EXPECT_EQ(client.seen.bytes_of(StreamId{1}), "hello");
  (*thread)->stop();
  EXPECT_FALSE(shard.went_backwards);
}

TEST(ShardThread, OffersUnconsumedPacketsAgain) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  shard.inbound_max = 3;
  auto thread = ShardThread::start(shard, *transport, [] {}, {});
  ASSERT_TRUE(thread);
  const std::unique_ptr<Transport> client = loopback_transport();
  std::vector<std::string> expected, seen;
  for (int i = 0; i < 500; ++i) {
    expected.push_back(std::to_string(i));
    send_text(*client, transport->bound(), expected.back());
  }
  for (const Received& received : receive_texts(*client, 500)) seen.push_back(received.text);
  EXPECT_EQ(seen, expected);  // also checks the order
}

TEST(RefillTx, ReusesSentBufferAndLeavesOthersInPlace) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  DatagramTransport& datagrams = transport->datagrams();
  std::array<TxPacket, tx_batch_max> tx;
  ASSERT_EQ(refill_tx(datagrams, tx, 0, 0), tx.size());
  const auto before = tx;
  datagrams.send(std::span(tx).first(1));
  ASSERT_EQ(refill_tx(datagrams, tx, tx.size(), 1), tx.size());
  EXPECT_TRUE(std::ranges::equal(tx, before, {}, &TxPacket::user_data, &TxPacket::user_data));
}

TEST(RefillTx, KeepsOnlyLentBuffersWhenTransportRunsShort) {
  for (const std::size_t sent : {3uz, tx_batch_max - 1, tx_batch_max}) {
    const std::unique_ptr<Transport> transport = loopback_transport();
    DatagramTransport& datagrams = transport->datagrams();
    std::array<TxPacket, tx_batch_max> tx;
    ASSERT_EQ(datagrams.borrow(tx), tx.size());
    datagrams.send(std::span(tx).first(sent));
    std::array<TxPacket, 2> elsewhere;
    ASSERT_EQ(datagrams.borrow(elsewhere), 2U);
    const std::size_t lent = refill_tx(datagrams, tx, tx.size(), sent);
    std::set<std::uintptr_t> buffers{elsewhere[0].user_data, elsewhere[1].user_data};
    for (const TxPacket& packet : std::span(tx).first(lent)) buffers.insert(packet.user_data);
    EXPECT_EQ(lent, tx.size() - 2);
    EXPECT_EQ(buffers.size(), tx.size());
  }
}

TEST(ShardThread, AnIdleShardSleeps) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  shard.sleep = milliseconds(20);
  const Instant before = MonotonicClock::now();
  auto thread = ShardThread::start(shard, *transport, [] {}, {});
  ASSERT_TRUE(thread);
  EXPECT_TRUE(until([&] { return shard.polls >= 10; },
                    [] { std::this_thread::sleep_for(milliseconds(10)); }));
  (*thread)->stop();
  const auto sleeps = static_cast<std::uint64_t>((MonotonicClock::now() - before) / shard.sleep);
  EXPECT_LE(shard.polls, 4 * sleeps);
}

TEST(ShardThread, SpinningShardKeepsPollingWhenIdle) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  auto thread = ShardThread::start(shard, *transport, [] {},
                                   {.name = "spin", .core = {}, .run = {io_test_timeout}});
  ASSERT_TRUE(thread);
  // A shard that slept after each poll would poll at most twice.
  EXPECT_TRUE(until([&] { return shard.polls > 50; },
                    [] { std::this_thread::sleep_for(milliseconds(1)); }));
  (*thread)->stop();
}

TEST(ShardThread, CallsOnEventsAndStopsWhileAsleep) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  Doorbell bell;
  ASSERT_TRUE(bell.open());
  auto thread =
      ShardThread::start(shard, *transport, [&] { bell.ring(); }, {.name = "a-long-name-it-is"});
  ASSERT_TRUE(thread);
  EXPECT_FALSE(bell.wait(milliseconds(50))) << "no events are ready yet";
  const std::unique_ptr<Transport> other = loopback_transport();
  send_text(*other, transport->bound(), "ping");
  EXPECT_TRUE(bell.wait(io_test_timeout));
  const Instant before = MonotonicClock::now();
  (*thread)->stop();
  (*thread)->stop();
  EXPECT_LT(MonotonicClock::now() - before, shard.sleep / 2);
}

TEST(ShardThread, CallsOnEventsEveryApplicationInterval) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;  // reports no events and sleeps for a minute
  std::atomic<int> calls = 0;
  auto thread = ShardThread::start(shard, *transport, [&] { ++calls; },
                                   {.run = {.application_interval = milliseconds(5)}});
  ASSERT_TRUE(thread);
  EXPECT_TRUE(
      until([&] { return calls > 3; }, [] { std::this_thread::sleep_for(milliseconds(1)); }));
  (*thread)->stop();
}

// Pinning is best effort: a thread that cannot be pinned still runs.
TEST(ShardThread, PinsToCoreOrReportsError) {
  const std::unique_ptr<Transport> transport = loopback_transport();
  EchoShard shard;
  {
    auto thread = ShardThread::start(shard, *transport, [] {}, {.name = "bound", .core = 0});
    ASSERT_TRUE(thread);
    const std::string& error = (*thread)->pin_error();
    EXPECT_TRUE(error.empty() || error.starts_with("bind to core 0: ")) << error;
  }
  const std::unique_ptr<Transport> more = loopback_transport();
  auto unpinned = ShardThread::start(shard, *more, [] {}, {.name = "nowhere", .core = 100'000});
  ASSERT_TRUE(unpinned) << unpinned.error();
  EXPECT_TRUE((*unpinned)->pin_error().starts_with("bind to core 100000: only "));
}

}  // namespace

}  // namespace starling::io
