#include "wire/stamp.h"

#include <gtest/gtest.h>

#include "tests/support/field_table.h"
#include "tests/support/vectors.h"

namespace starling::test {
namespace {

ByteVector stamp_hex(std::string digits) {
  std::erase(digits, ' ');
  return from_hex(digits);
}

TEST(Stamps, EncodingMatchesDocumentedLayout) {
  const ByteVector bytes = stamp_hex(
      "02 03 776562 02 6e31 0000000000000007 05 0000000000001000 01"
      "0000000000000009 02 8002");
  const Decoded<Stamp> stamp = read_message<Stamp>(bytes);
  ASSERT_TRUE(stamp);
  EXPECT_EQ(std::tuple(stamp->kind, stamp->topic, stamp->sender, stamp->run, stamp->number,
                       stamp->timestamp, stamp->fallback),
            std::tuple(StampKind::causal, "web", "n1", 7u, 5u, 0x1000u, true));
  Reader in(stamp->dependencies.raw);
  EXPECT_EQ(read_fields<Dependency>(in), (Dependency{9, 2, 256}));
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  write_fields(*stamp, out);
  EXPECT_EQ(to_vector(out.written()), bytes);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(read_message<Stamp>(Bytes(bytes).first(size)).has_value(),
              size == bytes.size() - stamp->dependencies.raw.size());
  }
}

TEST(Stamps, InvalidStampIsRejected) {
  const std::string rest = "00 0000000000000007 05 0000000000001000 00";
  EXPECT_TRUE(read_message<Stamp>(stamp_hex("01 00" + rest)));
  EXPECT_FALSE(read_message<Stamp>(stamp_hex("00 00" + rest)));
  EXPECT_FALSE(read_message<Stamp>(stamp_hex("06 00" + rest)));
  EXPECT_FALSE(read_message<Stamp>(stamp_hex("01 41" + std::string(130, '0') + rest)))
      << "long topic";
  EXPECT_FALSE(read_message<Stamp>(stamp_hex("01 00" + rest + "0000000000000009 02 01")))
      << "only a causal event has dependencies";
}

TEST(Stamps, BatchStampMatchesDocumentedLayout) {
  const ByteVector bytes = stamp_hex("07 02 6e31 03 616c6c 09 02 a1a2");
  const Decoded<BatchStamp> stamp = read_message<BatchStamp>(bytes);
  ASSERT_TRUE(stamp);
  EXPECT_EQ(
      std::tuple(stamp->repeated, stamp->leader, stamp->topics, stamp->key, to_hex(stamp->token)),
      std::tuple(true, "n1", "all", 9, "a1a2"));
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  write_fields(*stamp, out);
  EXPECT_EQ(to_vector(out.written()), bytes);
  for (const char* digits : {"01 00 00 09 00", "06 00 00 09 01", "06 00 00 09 00 00"}) {
    EXPECT_FALSE(read_message<BatchStamp>(stamp_hex(digits))) << digits;
  }
}

TEST(Orders, NamesRoundTrip) {
  for (std::uint8_t number = 0; number < orders; ++number) {
    EXPECT_EQ(parse_order(to_text(Order{number})), Order{number});
  }
  EXPECT_EQ(parse_order("sorted"), std::nullopt);
}

TEST(Stamp, MatchesItsSpecification) {
  EXPECT_EQ((test::missing_field_table<Stamp, Dependency, BatchStamp>()), "");
}

}  // namespace
}  // namespace starling::test
