#include "wire/stamp.h"

#include <gtest/gtest.h>

#include "tests/support/vectors.h"

namespace starling::test {
namespace {

ByteVector stamp_hex(std::string digits) {
  std::erase(digits, ' ');
  return from_hex(digits);
}

ByteVector encoded_stamp(const Stamp& stamp) {
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  encode_stamp(stamp, out);
  EXPECT_TRUE(out.ok());
  return to_vector(out.written());
}

Stamp sample_stamp(Order order) {
  return {.order = order,
          .topic = "web",
          .sender = "n1",
          .hlc = Hlc{0x1000},
          .before = Hlc{0x0ffe},
          .first = Hlc{0x0f00}};
}

void expect_same_stamp(const Stamp& a, const Stamp& b) {
  EXPECT_EQ(a.order, b.order);
  EXPECT_EQ(a.topic, b.topic);
  EXPECT_EQ(a.sender, b.sender);
  EXPECT_EQ(a.hlc, b.hlc);
  EXPECT_EQ(a.before, b.before);
  EXPECT_EQ(a.first, b.first);
  EXPECT_TRUE(std::ranges::equal(a.dependencies(), b.dependencies()));
  EXPECT_EQ(a.submitted, b.submitted);
  EXPECT_EQ(a.key, b.key);
  EXPECT_TRUE(equal(a.token, b.token));
}

TEST(Stamps, EncodingMatchesDocumentedLayout) {
  EXPECT_EQ(encoded_stamp(sample_stamp(Order::fifo)),
            stamp_hex("01 03 776562 02 6e31 0000000000001000 02 8002"));

  Stamp causal = sample_stamp(Order::causal);
  causal.named[0] = {ChainId{0x010203040506}, Hlc{0x0fff}};
  causal.named_count = 1;
  EXPECT_EQ(encoded_stamp(causal),
            stamp_hex("02 03 776562 02 6e31 0000000000001000 02 8002 01 010203040506 01"));

  Stamp total = sample_stamp(Order::total);
  const ByteVector token = stamp_hex("a1a2");
  total.first = {};
  total.submitted = Hlc{0x0800};
  total.key = 9;
  total.token = token;
  EXPECT_EQ(encoded_stamp(total),
            stamp_hex("04 03 776562 02 6e31 0000000000001000 02 0000000000000800 09 02 a1a2"));
}

TEST(Stamps, RoundTripInEveryOrder) {
  for (const Order order : {Order::fifo, Order::causal, Order::time, Order::total}) {
    Stamp stamp = sample_stamp(order);
    if (order == Order::total) stamp.first = {};
    if (order == Order::causal) {
      for (std::uint8_t i = 0; i < dependencies_max; ++i) {
        stamp.named[i] = {ChainId{chain_id_mask - dependencies_max + i},
                          Hlc{std::uint64_t{0x1000} - i}};
      }
      stamp.named_count = dependencies_max;
    }
    const ByteVector bytes = encoded_stamp(stamp);
    const auto read = decode_stamp(bytes);
    ASSERT_TRUE(read);
    expect_same_stamp(*read, stamp);
    // Every truncation is rejected, and so is a trailing byte.
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(decode_stamp(Bytes(bytes).first(size)));
    }
    ByteVector longer = bytes;
    longer.push_back(std::byte{0});
    EXPECT_FALSE(decode_stamp(longer));
  }
}

TEST(Stamps, FirstEventOfChainHasNoPredecessor) {
  Stamp stamp = sample_stamp(Order::fifo);
  stamp.before = {};
  stamp.first = stamp.hlc;
  const ByteVector bytes = encoded_stamp(stamp);
  const auto read = decode_stamp(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->before, Hlc{});
  EXPECT_EQ(read->first, stamp.hlc);
}

TEST(Stamps, LargestStampFitsSizeLimit) {
  const std::string topic(topic_bytes_max, 't');
  const std::string sender(255, 's');
  Stamp stamp{.order = Order::causal, .topic = topic, .sender = sender, .hlc = Hlc{1u << 20}};
  stamp.named_count = dependencies_max;
  EXPECT_LE(encoded_stamp(stamp).size(), stamp_bytes_max);
}

TEST(Stamps, InvalidStampReportsField) {
  const auto fault = [](std::string digits) {
    const ByteVector bytes = stamp_hex(std::move(digits));
    const auto read = decode_stamp(bytes);
    return read ? std::string() : std::string(read.error().field);
  };
  EXPECT_EQ(fault("00 00 00 0000000000001000 00 00"), "order");
  EXPECT_EQ(fault("05 00 00 0000000000001000 00 00"), "order");
  EXPECT_EQ(fault("41 00 00 0000000000001000 00 00"), "order");  // unknown version
  EXPECT_EQ(fault("01 41 " + std::string(130, '0')), "topic");   // too long
  EXPECT_EQ(fault("01 00 00 0000000000000001 02 00"), "back");   // negative timestamp
  EXPECT_EQ(fault("01 00 00 0000000000000001 01 00"), "back");   // 0 is never assigned
  EXPECT_EQ(fault("01 00 00 0000000000000009 02 01"), "first");  // later than the predecessor
  // no predecessor, yet not the first
  EXPECT_EQ(fault("01 00 00 0000000000000009 00 01"), "first");
  EXPECT_EQ(fault("02 00 00 0000000000000009 00 00 3d"), "dependencies");
  EXPECT_EQ(fault("02 00 00 0000000000000009 00 00 02 000000000007 01 000000000007 02"),
            "dependencies")
      << "duplicate chain";
}

TEST(Orders, NamesRoundTrip) {
  for (std::uint8_t number = 0; number < orders; ++number) {
    EXPECT_EQ(parse_order(to_text(Order{number})), Order{number});
  }
  EXPECT_EQ(parse_order("sorted"), std::nullopt);
}

}  // namespace
}  // namespace starling::test
