#include "node/member/policy/policy.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(Policy, PatternsMatchNamesAndPrefixesOfOneRight) {
  const auto policy = Policy::parse("# first\n\n\tallow unsigned event a b* # c\r\n");
  const Grants& grants = policy.value().without_signature;
  for (const char* name : {"a", "b", "bc"}) EXPECT_TRUE(grants.allow(Right::event, name));
  for (const char* name : {"", "ab", "c"}) EXPECT_FALSE(grants.allow(Right::event, name));
  EXPECT_FALSE(grants.allow(Right::query, "a"));
}

TEST(Policy, AnErrorNamesItsLine) {
  const std::string key = "rwaj4ykXFOTzVsGcmxXNGVHsbmZiqne+B1R/KJODNB0=";
  const std::string other = "A" + key.substr(1);
  for (const std::string& line :
       std::vector<std::string>{"deny", "domain", "domain b", "key x", "key x AAAA", "key x " + key,
                                "key ci " + other, "key unsigned " + other, "allow ci event",
                                "allow x event a", "allow ci events a", "allow ci event a*b"}) {
    const auto policy = Policy::parse("domain a\nkey ci " + key + "\n" + line);
    ASSERT_FALSE(policy) << line;
    EXPECT_TRUE(policy.error().starts_with("line 3: ")) << policy.error();
  }
}

TEST(Policy, AnOversizedTextIsRejected) {
  EXPECT_FALSE(Policy::parse(std::string(Policy::text_bytes_max + 1, '\n')));
}

}  // namespace
}  // namespace starling::member
