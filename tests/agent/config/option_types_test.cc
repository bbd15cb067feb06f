#include "agent/config/option_types.h"

#include <gtest/gtest.h>

#include "agent/config/config.h"
#include "agent/config/file.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

const Option& option_of(std::string_view key) {
  return *std::ranges::find(all_options, key, &Option::key);
}

Config merged(std::initializer_list<std::string_view> files) {
  Config config;
  for (const std::string_view file : files) {
    const auto read = decode_config(file);
    EXPECT_TRUE(read) << read.error();
    if (read) merge(config, *read);
  }
  return config;
}

TEST(OptionTypes, MergingUnsetConfigChangesNothing) {
  const Config nothing = unset_config();
  Config config;
  config.rpc_clients_max = 7;
  config.event_handler_timeout = 7s;
  const Config before = config;
  for (const Option& option : all_options) {
    merge(option, config, nothing);
    EXPECT_EQ(shown(option, config), shown(option, before)) << option.key;
  }
}

// Matches the behavior of the Serf agent.
TEST(OptionTypes, ZeroMeansUnsetForSerfOptions) {
  const Config config = merged(
      {R"({"retry_interval":"7s","broadcast_timeout":"8s","reconnect_timeout":"9s","protocol":3})",
       R"({"retry_interval":"0s","broadcast_timeout":"","reconnect_timeout":"0s","protocol":0})"});
  EXPECT_EQ(config.retry_interval, 7s);
  EXPECT_EQ(config.broadcast_timeout, 8s);
  EXPECT_EQ(config.reconnect_timeout, 9s);
  EXPECT_EQ(config.protocol, 3);
}

TEST(OptionTypes, ZeroIsValueForStarlingOptions) {
  const Config config =
      merged({R"({"rpc_stall_timeout":"7s","hosted_max":9,"rpc_clients_max":9})",
              R"({"rpc_stall_timeout":"0s","hosted_max":0,"rpc_clients_max":0})"});
  EXPECT_EQ(config.rpc_stall_timeout, 0s);
  EXPECT_EQ(config.hosted_max, 0);
  EXPECT_EQ(out_of_bounds(option_of("hosted_max"), config), std::nullopt);
  EXPECT_EQ(out_of_bounds(option_of("rpc_clients_max"), config),
            "rpc_clients_max must be 1 to 900, not 0");
}

TEST(OptionTypes, FormatsValuesForDisplay) {
  Config config;
  config.tags = {{"a", "1"}, {"b", "2"}};
  config.start_join = {"x", "y"};
  config.log_level = "debug";
  const auto text = [&](std::string_view key) { return shown(option_of(key), config); };
  EXPECT_EQ(text("tags"), "[a=1, b=2]");
  EXPECT_EQ(text("start_join"), "[x, y]");
  EXPECT_EQ(text("log_level"), "DEBUG");
  EXPECT_EQ(text("rpc_stall_timeout"), "1m0s");
  EXPECT_EQ(text("leave_on_terminate"), "false");
  EXPECT_EQ(text("members_max"), "131072");
}

TEST(OptionTypes, ChoiceMustBeListedInHint) {
  Config config;
  for (const char* const io : {"auto", "uring", "sockets", "dpdk"}) {
    config.io = io;
    EXPECT_EQ(out_of_bounds(option_of("io"), config), std::nullopt);
  }
  for (const char* const io : {"", "aut", "auto|uring", "xdp"}) {
    config.io = io;
    EXPECT_EQ(out_of_bounds(option_of("io"), config),
              "Unknown -io: " + std::string(io) + ". It must be one of auto, uring, sockets, dpdk");
  }
}

}  // namespace
}  // namespace starling::agent
