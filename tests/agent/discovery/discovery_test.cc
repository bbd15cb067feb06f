#include "agent/discovery/discovery.h"

#include <gtest/gtest.h>

#include "tests/agent/api/server_fixture.h"

namespace starling::agent {
namespace {

TEST(Discovery, StartsDnsServerOnlyIfConfigured) {
  StartedBackend f;
  Config config;
  const auto quiet = Discovery::open({.config = config, .loop = f.loop, .backend = f.service});
  ASSERT_TRUE(quiet);
  EXPECT_EQ((*quiet)->dns(), nullptr);

  config.dns_addr = "127.0.0.1:0";
  const auto open = Discovery::open({.config = config, .loop = f.loop, .backend = f.service});
  ASSERT_TRUE(open);
  config.dns_addr = "127.0.0.1:" + std::to_string((*open)->dns()->bound().port);
  const auto again = Discovery::open({.config = config, .loop = f.loop, .backend = f.service});
  ASSERT_FALSE(again);
  EXPECT_TRUE(again.error().starts_with("Error starting DNS listener: listen ")) << again.error();
}

}  // namespace
}  // namespace starling::agent
