#include "node/order/api.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

TEST(DeliveryIds, SequencedEventHasPositionAndOthersHaveTimestamp) {
  const auto id = [](Delivery::Kind kind, Order order, std::uint64_t timestamp) {
    std::string text;
    append_id({.kind = kind, .order = order, .position = {3, 4}, .timestamp = timestamp}, text);
    return text;
  };
  EXPECT_EQ(id(Delivery::Kind::event, Order::total, 9), "3-4");
  EXPECT_EQ(id(Delivery::Kind::gap, Order::total, 0), "3-4");
  EXPECT_EQ(id(Delivery::Kind::tentative, Order::total, 9), "9");
  EXPECT_EQ(id(Delivery::Kind::event, Order::fifo, 9), "9");
  EXPECT_EQ(id(Delivery::Kind::gap, Order::fifo, 0), "");
}

}  // namespace
}  // namespace starling::order
