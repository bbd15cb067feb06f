#include "node/order/connection.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

TEST(OrderConnection, DeliversInOrderDespiteLossDuplicationAndReordering) {
  for (const unsigned percent : {0u, 5u, 30u}) {
    Rng rng(percent);
    const auto chance = [&] { return rng.next() % 100 < percent; };
    Instant now{};
    std::array ends{Connection(now), Connection(now)};
    std::vector<std::string> sent;
    for (char letter = 'a'; letter <= 'z'; ++letter) {
      sent.emplace_back(letter == 'c' ? 0 : rng.next() % 20'000, letter);
      for (Connection& end : ends) end.write({}, as_bytes(sent.back()));
    }
    std::array<std::vector<std::string>, 2> received;
    std::multimap<Instant, std::function<void()>> network;
    for (; now < Instant(10s); now += 1ms) {
      while (!network.empty() && network.begin()->first <= now) {
        network.extract(network.begin()).mapped()();
      }
      for (const std::size_t side : {0u, 1u}) {
        while (const auto message = ends[side].read())
          received[side].emplace_back(as_text(*message));
        ends[side].flush(now, [&](Frame frame) {
          for (int copies = !chance() + chance(); copies > 0; --copies) {
            network.emplace(now + (chance() ? 9ms : 1ms),
                            [&, side, frame, data = std::string(as_text(frame.data))]() mutable {
                              frame.data = as_bytes(data);
                              ends[1 - side].receive(now, frame);
                            });
          }
        });
      }
    }
    EXPECT_TRUE(received[0] == sent && received[1] == sent) << percent;
    EXPECT_EQ(ends[0].flush(now, [](Frame) { ADD_FAILURE(); }), Instant::max());
  }
}

TEST(OrderConnection, PacketThatFoundNoSpaceIsResent) {
  Connection sender({}), receiver({});
  sender.write(as_bytes("a"), as_bytes("b"));
  const Instant due = sender.flush({}, [&](Frame frame) { receiver.receive({}, frame, false); });
  EXPECT_FALSE(receiver.read());
  sender.flush(due, [&](Frame frame) { receiver.receive(due, frame); });
  EXPECT_EQ(as_text(receiver.read().value()), "ab");
}

TEST(OrderConnection, ProtocolViolationBreaksTheConnection) {
  for (const Frame& frame :
       {Frame{.reset = true}, Frame{.ack = 1}, Frame{.data = as_bytes("\x7f\x7f\x7f\x7f")}}) {
    Connection connection({});
    connection.receive({}, frame);
    EXPECT_FALSE(connection.read());
    EXPECT_TRUE(connection.broken());
  }
}

}  // namespace
}  // namespace starling::order
