#include "wire/application_message.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

TEST(ApplicationMessage, RoundTripsAndRejectsATruncatedHeader) {
  std::array<std::byte, 32> buffer;
  Writer out(buffer);
  encode(ApplicationMessage{.to = 7, .from = "a", .payload = as_bytes("xy")}, out);
  ASSERT_EQ(as_text(out.written()), std::string_view("V\0\0\0\0\0\0\0\7\0\1axy", 14));
  const Bytes body = out.written().subspan(1);
  const ApplicationMessage message = decode_application_message(body).value();
  EXPECT_EQ(message.to, 7u);
  EXPECT_EQ(message.from, "a");
  EXPECT_EQ(as_text(message.payload), "xy");
  for (std::size_t size = 0; size < 11; ++size)
    EXPECT_FALSE(decode_application_message(body.first(size)));
}

TEST(ApplicationMessage, EmptyOrOverlongSenderIsRejected) {
  for (const char fill : {'\0', '\5'}) {
    EXPECT_EQ(decode_application_message(as_bytes(std::string(2'000, fill))).error().fault,
              WireFault::out_of_range);
  }
}

}  // namespace
}  // namespace starling::test
