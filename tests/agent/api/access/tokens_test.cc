#include "agent/api/access/tokens.h"

#include <fstream>

#include <gtest/gtest.h>

#include "agent/config/options.h"

namespace starling::agent {
namespace {

TEST(AuthThrottle, SameTokenRequiresExactMatch) {
  EXPECT_TRUE(same_token("secret", "secret"));
  for (const char* const wrong : {"", "secre", "secrets", "Secret", "secreT"}) {
    EXPECT_FALSE(same_token(wrong, "secret")) << wrong;
  }
}

TEST(AccessTokens, OnlyLongCorrectTokenBypassesThrottle) {
  const AccessTokens tokens{.admin = std::string(22, 'a'), .reader = std::string(21, 'r')};
  EXPECT_TRUE(tokens.bypasses_throttle(tokens.admin));
  EXPECT_FALSE(tokens.bypasses_throttle(tokens.reader));
  EXPECT_FALSE(tokens.bypasses_throttle(std::string(22, 'b')));
}

TEST(AccessTokens, EmptyTokenMatchesNoAbsentToken) {
  AccessTokens presented;
  EXPECT_FALSE(AccessTokens{.reader = "r"}.verify("", presented));
  EXPECT_FALSE(AccessTokens{}.verify("", presented));
}

TEST(AccessTokens, AmbiguousConfigurationIsAnError) {
  Config config;
  config.rpc_auth = "same";
  config.rpc_read_auth_file = testing::TempDir() + "/starling-reader-token";
  std::ofstream(config.rpc_read_auth_file) << "same\n";
  EXPECT_EQ(read_rpc_tokens(config),
            std::unexpected(std::string(
                "rpc_read_auth_file: the token must differ from the administrator's token")));
  config.rpc_auth_file = config.rpc_read_auth_file;
  EXPECT_EQ(read_rpc_tokens(config),
            std::unexpected(std::string("set only one of rpc_auth and rpc_auth_file")));
  static_cast<void>(std::remove(config.rpc_auth_file.c_str()));
}

}  // namespace
}  // namespace starling::agent
