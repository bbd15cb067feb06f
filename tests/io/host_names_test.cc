#include "io/host_names.h"

#include <gtest/gtest.h>

namespace starling::io {
namespace {

TEST(HostNames, SplitHostPort) {
  const auto parts = split_host_port("[::1]:80");
  ASSERT_TRUE(parts);
  EXPECT_EQ(parts->host, "::1");
  EXPECT_EQ(parts->port, "80");
  EXPECT_EQ(split_host_port(":80")->host, "");
  EXPECT_EQ(split_host_port("bad").error(), "address bad: missing port in address");
  EXPECT_EQ(split_host_port("::1").error(), "address ::1: too many colons in address");
  EXPECT_EQ(split_host_port("[::1").error(), "address [::1: missing ']' in address");
}

TEST(HostNames, SplitWithDefault) {
  const auto check = [](std::string_view text, std::string_view host, std::string_view port) {
    const auto parts = split_with_default(text, 7946);
    ASSERT_TRUE(parts) << text;
    EXPECT_EQ(parts->host, host) << text;
    EXPECT_EQ(parts->port, port) << text;
  };
  check("127.0.0.1", "127.0.0.1", "7946");
  check("127.0.0.1:1", "127.0.0.1", "1");
  check("::1", "::1", "7946");
  check("[::1]", "::1", "7946");
  check("[::1]:5", "::1", "5");
  check("host", "host", "7946");
}

TEST(HostNames, ParsePort) {
  EXPECT_EQ(*parse_port("65535"), 65535);
  EXPECT_EQ(parse_port("99999").error(), "address 99999: invalid port");
  EXPECT_EQ(parse_port("x").error(), "address x: invalid port");
  EXPECT_EQ(parse_port("").error(), "address : invalid port");
}

// The C library accepts octal and abbreviated addresses; Go and starling do not.
TEST(HostNames, RejectsLegacyIpv4Shorthands) {
  for (const std::string text : {"127.0.0.010", "1.2.3", "127.1", "0x7f.1", "2130706433"}) {
    const auto found = resolve(text);
    ASSERT_FALSE(found) << text;
    EXPECT_EQ(found.error(), "lookup " + text + ": no such host");
  }
  EXPECT_TRUE(resolve("127.0.0.10"));
}

}  // namespace
}  // namespace starling::io
