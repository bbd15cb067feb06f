#include "agent/api/rpc/fields.h"

#include <gtest/gtest.h>

namespace starling::agent {

struct Crate {
  std::string label;
  std::int32_t weight = 7;
  std::optional<std::string> bytes;
  std::vector<std::string> parts;
};
template <>
inline constexpr auto form_of<Crate> = form("crate", field("Weight", &Crate::weight),
                                            field("Label", &Crate::label),
                                            field("Bytes", &Crate::bytes, AsBytes{}),
                                            field("Parts", &Crate::parts, NilWhenEmpty{}));

struct Truck {
  std::vector<Crate> crates;
  std::map<std::string, std::uint64_t> stops;
};
template <>
inline constexpr auto form_of<Truck> = form("truck", field("Crates", &Truck::crates),
                                            field("Stops", &Truck::stops));

namespace {

using namespace std::string_literals;

std::string written(const auto& message) {
  std::string out;
  append(out, message);
  return out;
}

static_assert(RpcMessage<Crate> && !RpcMessage<std::string> && !RpcMessage<int>);

TEST(Fields, AreWrittenSortedByKey) {
  EXPECT_EQ(written(Crate{.label = "x", .weight = 300, .bytes = {}, .parts = {}}),
            "\x84\xa5"
            "Bytes\xc0\xa5"
            "Label\xa1x\xa5"
            "Parts\xc0\xa6"
            "Weight\xcd\x01\x2c"s);
  EXPECT_EQ(written(Crate{.label = "", .weight = 1, .bytes = "b", .parts = {"p"}}),
            "\x84\xa5"
            "Bytes\xc4\x01"
            "b\xa5"
            "Label\xa0\xa5"
            "Parts\x91\xa1p\xa6"
            "Weight\x01"s);
}

TEST(Fields, AreReadByKeyOrInDeclarationOrder) {
  const auto by_key =
      decode_as<Crate>(as_bytes("\x82\xa5"
                                "Label\xa1x\xa5"
                                "Other\x93\x01\x02\x03"s));
  ASSERT_TRUE(by_key);
  EXPECT_EQ(by_key->label, "x");
  EXPECT_EQ(by_key->weight, 7) << "an absent field keeps its value";
  const auto in_order = decode_as<Crate>(as_bytes("\x92\x05\xa1y"s));
  ASSERT_TRUE(in_order);
  EXPECT_EQ(in_order->weight, 5);
  EXPECT_EQ(in_order->label, "y");
}

TEST(Fields, NestedMessagesRoundTrip) {
  const Truck truck{.crates = {{.label = "a", .weight = 1, .bytes = "", .parts = {"p", "q"}}, {}},
                    .stops = {{"east", 1}, {"west", 2}}};
  const std::string bytes = written(truck);
  const auto again = decode_as<Truck>(as_bytes(bytes));
  ASSERT_TRUE(again);
  EXPECT_EQ(written(*again), bytes);
  EXPECT_EQ(again->crates.at(0).bytes, "");
  EXPECT_EQ(again->crates.at(1).bytes, std::nullopt);
  EXPECT_EQ(again->stops, truck.stops);
}

TEST(Fields, ErrorsNameFormAndField) {
  const auto wrong =
      decode_as<Crate>(as_bytes("\x81\xa5"
                                "Label\x05"s));
  ASSERT_FALSE(wrong);
  EXPECT_STREQ(wrong.error().layer, "crate");
  EXPECT_STREQ(wrong.error().field, "Label");
  EXPECT_EQ(wrong.error().fault, WireFault::wrong_type);
  const auto large = decode_as<Crate>(as_bytes("\x91\xce\xff\xff\xff\xff"s));
  ASSERT_FALSE(large);
  EXPECT_STREQ(large.error().field, "Weight");
  EXPECT_EQ(large.error().fault, WireFault::out_of_range);
}

// Memory use depends on the actual input, not on a list's declared length.
TEST(Fields, DeclaredLengthIsNotTrusted) {
  EXPECT_FALSE(decode_as<Truck>(as_bytes("\x91\xdd\xff\xff\xff\xff"s)));
  EXPECT_FALSE(decode_as<Truck>(as_bytes("\x92\x90\xdf\xff\xff\xff\xff\xa1x\x01"s)));
}

}  // namespace
}  // namespace starling::agent
