#include "agent/api/rpc/order_messages.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace starling::agent {
namespace {

nlohmann::json order_record_of(const order::Delivery& delivery, const std::string& cursor = "") {
  HandlerEvent event;
  assign(delivery, nullptr, event);
  event.position->cursor = cursor;
  std::string header, out;
  append_response(header, 9, {}, {});
  append_order_record(out, 9, event);
  EXPECT_TRUE(out.starts_with(header));
  return nlohmann::json::from_msgpack(out.substr(header.size()));
}

TEST(OrderMessages, EventHasCursorAndTentativeIdOnlyIfSet) {
  order::Delivery delivery{.order = Order::total,
                           .topic = "web",
                           .sender = "a",
                           .name = "deploy",
                           .time = LamportTime{3},
                           .position = {2, 7},
                           .timestamp = 16};
  nlohmann::json expected = nlohmann::json::parse(R"({"Event": "ordered", "Topic": "web",
      "Order": "total", "Sender": "a", "Id": "2-7", "Timestamp": 16, "LTime": 3, "Name": "deploy",
      "Payload": null, "Verified": true, "Late": false})");
  EXPECT_EQ(order_record_of(delivery), expected);
  delivery.tentative_id = 5;
  delivery.payload = as_bytes("\xff");
  expected.update({{"TentativeId", "5"},
                   {"Cursor", "2-7,1-1@local"},
                   {"Payload", nlohmann::json::binary({0xff})}});
  EXPECT_EQ(order_record_of(delivery, "2-7,1-1@local"), expected);
}

TEST(OrderMessages, GapNamesItsRangeAndProgressItsCursor) {
  EXPECT_EQ(order_record_of({.kind = order::Delivery::Kind::gap,
                             .order = Order::total,
                             .position = {2, 7},
                             .after = {1, 3},
                             .missed = 4}),
            nlohmann::json::parse(R"({"Event": "gap", "Topic": "", "Order": "total", "Sender": "",
                                      "After": "1-3", "Id": "2-7", "Missed": 4})"));
  EXPECT_EQ(order_record_of({.kind = order::Delivery::Kind::progress}, "2-7"),
            nlohmann::json::parse(R"({"Event": "progress", "Cursor": "2-7"})"));
}

TEST(OrderMessages, TentativeIdMustBeDecimal) {
  std::string body;
  append(body, OrderedEventRecord{.tentative_id = 987});
  EXPECT_EQ(decode_as<OrderedEventRecord>(as_bytes(body))->tentative_id, 987U);
  body[body.find("987") + 1] = '-';
  EXPECT_FALSE(decode_as<OrderedEventRecord>(as_bytes(body)));
}

}  // namespace
}  // namespace starling::agent
