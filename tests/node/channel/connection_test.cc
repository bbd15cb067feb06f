#include "node/channel/connection.h"

#include <gtest/gtest.h>

#include <deque>

#include "core/base/rng.h"

namespace starling::channel {
namespace {

using namespace std::chrono_literals;

constexpr ReplyTo proven_peer{.proven = true};
constexpr Budget test_budget{
    .bytes = 256u << 10, .window_bytes_max = 16u << 10, .message_bytes_max = 100'000};

// A client (0) and its server (1).
struct ConnectedPair {
  explicit ConnectedPair(Budget& budget)
      : ends{Connection({}, budget, {.id = 1}), Connection({}, budget, {proven_peer, 1, 7})} {}

  void run(Duration time) {
    for (const Instant end = now + time; now < end; now += 1ms) {
      while (!network.empty() && network.begin()->first <= now) {
        const auto [to, bytes] = network.extract(network.begin()).mapped();
        ends[to].receive(now, proven_peer, read_message<Frame>(as_bytes(bytes)).value());
      }
      for (const std::size_t side : {0u, 1u}) {
        while (const auto message = reads ? ends[side].read() : std::nullopt)
          received[side].emplace_back(as_text(*message));
        ends[side].flush(now, [&](const ReplyTo& to, const Frame& frame) {
          for (int copies = !rng.chance(faults) + rng.chance(faults); copies > 0; --copies) {
            if (passes(to, frame))
              network.insert(
                  {now + (rng.chance(faults) ? 9ms : 1ms), {1 - side, encode_fields(frame)}});
          }
        });
      }
    }
  }

  std::array<Connection, 2> ends;
  std::array<std::vector<std::string>, 2> received;
  bool reads = true;
  double faults = 0;
  std::function<bool(const ReplyTo&, const Frame&)> passes = [](auto&&...) { return true; };
  Instant now{};
  Rng rng{1};
  std::multimap<Instant, std::pair<std::size_t, std::string>> network;
};

struct ConnectionTest : testing::Test {
  Budget budget = test_budget;
  ConnectedPair pair{budget};
  Connection &client = pair.ends[0], &server = pair.ends[1];
};

TEST_F(ConnectionTest, DeliversInOrderDespiteLossDuplicationAndReordering) {
  std::vector<std::string> sent;
  for (const double faults : {0.3, 0.05, 0.0}) {
    pair.faults = faults;
    for (char letter = 'a'; letter <= 'z'; ++letter) {
      sent.emplace_back(letter == 'c' ? 0 : pair.rng.next() % 20'000, letter);
      for (Connection& end : pair.ends) end.write({}, as_bytes(sent.back()));
    }
    pair.run(10s);
    EXPECT_TRUE(pair.received[0] == sent && pair.received[1] == sent) << faults;
    EXPECT_EQ(client.flush(pair.now, [](auto&&...) { ADD_FAILURE(); }), Instant::max());
  }
}

// Unlike a repeated letter, random bytes reveal a block or an offset that is wrong.
TEST_F(ConnectionTest, SendBufferKeepsItsBytesAtBlockBoundariesAndWhenBlocksAreReused) {
  constexpr std::size_t block = 32u << 10, length_bytes = 4;
  std::vector<std::string> sent;
  pair.faults = 0.05;
  for (const bool drains : {true, false}) {
    for (const std::size_t bytes :
         {block - 1, block, block + 1, length_bytes, 3 * block, 2 * block - 1, 5uz, 2 * block}) {
      std::string& text = sent.emplace_back(bytes - length_bytes, '\0');
      pair.rng.fill(std::as_writable_bytes(std::span(text)));
      const std::uint64_t start = client.written();
      const Bytes first = as_bytes(text).first(text.size() / 3),
                  rest = as_bytes(text).subspan(first.size());
      client.write({}, first, rest.size());
      client.append(rest);
      ASSERT_EQ(client.written(), start + bytes);
      const std::uint64_t end = drains ? client.written() : start + bytes / 2;
      while (client.acked() < end && pair.now < Instant(60s)) pair.run(1ms);
    }
  }
  pair.run(5s);
  EXPECT_TRUE(pair.received[1] == sent);
  EXPECT_EQ(client.acked(), client.written());
}

TEST_F(ConnectionTest, DelayedAckTravelsWithTheResponseOrFollowsWithoutAProbe) {
  budget.ack_delay = 20ms;
  pair.run(1s);
  int frames = 0;
  pair.passes = [&](auto&&...) { return ++frames > 0; };
  for (Connection* end : {&client, &server, &client, &server}) {
    end->write({}, as_bytes("x"));
    pair.run(3ms);
  }
  EXPECT_EQ(frames, 4);
  pair.run(1s);
  EXPECT_EQ(frames, 5);
  EXPECT_EQ(server.acked(), server.written());
  client.write({}, as_bytes(std::string(Frame::data_bytes_max, 'x')));
  pair.run(3ms);
  EXPECT_EQ(client.acked(), client.written());
}

TEST_F(ConnectionTest, ReaderThatStopsHoldsTheWriterBackAndSurvivesALostWindowUpdate) {
  pair.reads = false;
  for (int i = 0; i < 100; ++i) client.write({}, as_bytes(std::string(1'000, 'x')));
  pair.run(10s);
  EXPECT_LE(client.acked(), budget.window_bytes_max);
  EXPECT_FALSE(client.take_warning());
  pair.reads = true;
  pair.passes = [&](auto&&...) { return pair.now > Instant(11s); };
  pair.run(2s);
  EXPECT_EQ(pair.received[1].size(), 100U);
}

TEST_F(ConnectionTest, LargeMessagesTakeTurnsWithinOneBudget) {
  std::deque<ConnectedPair> pairs;
  std::uint64_t buffered = 0;
  for (int i = 0; i < 20; ++i) pairs.emplace_back(budget).reads = false;
  for (ConnectedPair& each : pairs) {
    each.ends[0].write({}, as_bytes(std::string(budget.message_bytes_max, 'x')));
    each.run(100ms);
    buffered += each.ends[0].acked();
  }
  EXPECT_LE(buffered, 2 * budget.bytes);
  for (ConnectedPair& each : pairs) {
    each.reads = true;
    each.run(100ms);
    EXPECT_EQ(each.received[1].size(), 1U);
  }
  EXPECT_EQ(budget.reserved, 0U);
}

TEST_F(ConnectionTest, StalledMessageLosesAScarceReservation) {
  budget.reserved = budget.message_bytes_max;
  pair.passes = [](const ReplyTo&, const Frame& frame) { return frame.position < 50'000; };
  client.write({}, as_bytes(std::string(budget.message_bytes_max, 'x')));
  pair.run(5s);
  EXPECT_TRUE(server.broken());
}

TEST_F(ConnectionTest, ServerRespondsOnceToAnOpening) {
  int responses = 0;
  for (Instant now{}; now < Instant(10s); now += 100ms)
    server.flush(now, [&](auto&&...) { ++responses; });
  EXPECT_EQ(responses, 1);
}

TEST_F(ConnectionTest, ReplayedFramesDeliverNothingAndAReusedIdIsReset) {
  Connection later({}, budget, {proven_peer, 1, 9}), reverted({}, budget, {.id = 1});
  later.flush({}, [](auto&&...) {});
  pair.passes = [&](const ReplyTo&, const Frame& frame) {
    if (!frame.from_server) later.receive({}, proven_peer, frame);
    return true;
  };
  client.write({}, as_bytes("once"));
  pair.run(1s);
  EXPECT_EQ(pair.received[1].size(), 1U);
  EXPECT_FALSE(later.read() || later.is_open());
  reverted.flush({}, [&](const ReplyTo&, const Frame& opening) {
    EXPECT_FALSE(may_accept({}, opening) || server.receive({}, proven_peer, opening));
    refuse(proven_peer, opening, [&](const ReplyTo&, const Frame& reset) {
      for (Connection* each : {&client, &reverted}) each->receive({}, proven_peer, reset);
    });
  });
  EXPECT_TRUE(reverted.broken() && !client.broken());
}

TEST_F(ConnectionTest, StallAndNarrowPathAreReportedWithTheirCause) {
  const auto warning_if = [&](auto passes) {
    pair.passes = passes;
    client.write({}, as_bytes(std::string(2'000, 'x')));
    pair.run(5s);
    return client.take_warning().value().stall_cause;
  };
  EXPECT_EQ(warning_if([](auto&&...) { return false; }), stall_without_acks);
  EXPECT_EQ(warning_if([](auto&, auto& frame) { return frame.data.empty(); }), stall_with_acks);
  EXPECT_EQ(warning_if([](auto& to, auto& frame) { return to.narrow || frame.data.empty(); }), "");
  EXPECT_EQ(pair.received[1].size(), 3U);
}

TEST_F(ConnectionTest, ProtocolViolationBreaksTheConnection) {
  for (Frame frame : {Frame{.reset = true}, Frame{.received = 1},
                      Frame{.transmission = 1, .position = UINT64_MAX, .data = as_bytes("x")},
                      Frame{.transmission = 1, .data = as_bytes("\x7f\x7f\x7f\x7f")}}) {
    Connection connection({}, budget, {proven_peer, 1, frame.nonce = 7});
    connection.flush({}, [](auto&&...) {});
    connection.receive({}, proven_peer, frame);
    EXPECT_FALSE(connection.read());
    EXPECT_TRUE(connection.broken());
  }
}

}  // namespace
}  // namespace starling::channel
