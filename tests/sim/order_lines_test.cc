#include "sim/order_lines.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

class OrderLines : public testing::Test {
 protected:
  // Returns the error, or an empty string on success.
  std::string read(std::string_view line) {
    const auto read = read_order_line(line, checker);
    return read ? "" : read.error();
  }
  OrderChecker checker;
};

TEST_F(OrderLines, ParsesPublicationsAndDeliveries) {
  EXPECT_EQ(read(R"({"event":"lives","member":"a","since":90})"), "");
  EXPECT_EQ(read(R"({"event":"published","member":"a","topic":"web","payload":"1","begin":100,)"
                 R"("end":250,"outcome":"acknowledged","id":7})"),
            "");
  EXPECT_EQ(read(R"({"event":"published","member":"a","topic":"web","payload":"2","begin":300,)"
                 R"("end":350,"outcome":"refused"})"),
            "");
  const std::vector<std::string> missing = checker.broken();
  EXPECT_EQ(missing.size(), 1u);
  // A line from `starling follow -format=json`, with the member added.
  EXPECT_EQ(read(R"({"event":"ordered","topic":"web","order":"total","sender":"a","id":7,)"
                 R"("ltime":3,"name":"go","payload":"1","verified":true,"late":false,)"
                 R"("member":"a"})"),
            "");
  EXPECT_EQ(checker.broken(), std::vector<std::string>());
  EXPECT_EQ(checker.calls(), 2u);
  EXPECT_EQ(checker.deliveries(), 1u);
}

TEST_F(OrderLines, ParsesGapsAndRestarts) {
  for (const char* const id : {"7", "8"}) {
    const std::string number(id);
    EXPECT_EQ(read(R"({"event":"published","member":"a","topic":"","payload":")" + number +
                   R"(","begin":)" + number + R"(,"end":)" + number +
                   R"(,"outcome":"acknowledged","id":)" + number + "}"),
              "");
  }
  EXPECT_EQ(read(R"({"event":"lives","member":"b","since":0})"), "");
  const std::string delivery =
      R"({"event":"ordered","member":"b","topic":"","sender":"a","id":8,"payload":"8"})";
  EXPECT_EQ(read(delivery), "");
  EXPECT_EQ(checker.broken().size(), 1u);
  EXPECT_EQ(read(R"({"event":"gap","member":"b","topic":"","order":"total","sender":"",)"
                 R"("after":0,"before":8})"),
            "");
  EXPECT_EQ(checker.broken().size(), 0u);
  EXPECT_EQ(read(R"({"event":"restarted","member":"b"})"), "");
  EXPECT_EQ(read(delivery), "");
  EXPECT_EQ(checker.broken().size(), 0u);
}

TEST_F(OrderLines, IgnoresEventsOutsideTotalOrder) {
  EXPECT_EQ(read(R"({"event":"ordered","member":"b","topic":"","order":"fifo"})"), "");
  EXPECT_EQ(read(R"({"event":"gap","member":"b","topic":"","order":"fifo"})"), "");
  EXPECT_EQ(read(R"({"event":"tentative","member":"b","topic":""})"), "");
  EXPECT_EQ(checker.deliveries() + checker.gaps(), 0u);
}

TEST_F(OrderLines, RejectsInvalidLinesWithMessage) {
  EXPECT_EQ(read("ordered"), "not a JSON object");
  EXPECT_EQ(read("[1]"), "not a JSON object");
  EXPECT_EQ(read("{}"), "\"event\" must be a string");
  EXPECT_EQ(read(R"({"event":"order"})"), "\"event\" must be an event listed in sim/order_lines.h");
  EXPECT_EQ(read(R"({"event":"lives","member":"a","since":"now"})"), "\"since\" must be a number");
  EXPECT_EQ(read(R"({"event":"published","member":"a","topic":"t","payload":null,"begin":1,)"
                 R"("end":2,"outcome":"maybe"})"),
            "\"outcome\" must be acknowledged, refused or unknown");
  EXPECT_EQ(checker.calls(), 0u);
}

}  // namespace
}  // namespace starling::sim
