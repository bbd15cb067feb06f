#include "wire/liveness.h"

#include <gtest/gtest.h>

#include "tests/support/field_table.h"
#include "tests/support/vectors.h"

namespace starling::test {
namespace {

ByteVector encoded_liveness_hello(const LivenessHello& message) {
  std::array<std::byte, 1 + liveness_hello_bytes> buffer;
  Writer out(buffer);
  encode(message, out);
  EXPECT_TRUE(out.ok());
  return to_vector(out.written());
}

TEST(LivenessHello, EncodingMatchesDocumentedLayout) {
  const LivenessHello message{.target = 0x0102030405060708, .from = 0x1112131415161718};
  const ByteVector bytes = encoded_liveness_hello(message);
  EXPECT_EQ(bytes, from_hex("5501020304050607081112131415161718"));
  EXPECT_EQ(read_message<LivenessHello>(Bytes(bytes).subspan(1)), message);
}

TEST(LivenessHello, RejectsWrongLength) {
  const ByteVector bytes = encoded_liveness_hello({});
  const Bytes body = Bytes(bytes).subspan(1);
  for (std::size_t size = 0; size < body.size(); ++size) {
    EXPECT_EQ(read_message<LivenessHello>(body.first(size)).error().fault, WireFault::truncated)
        << size;
  }
  EXPECT_EQ(read_message<LivenessHello>(bytes).error().fault, WireFault::malformed)
      << "one extra byte";
}

TEST(LivenessHello, MatchesItsSpecification) {
  EXPECT_EQ((test::missing_field_table<LivenessHello>()), "");
}

}  // namespace
}  // namespace starling::test
