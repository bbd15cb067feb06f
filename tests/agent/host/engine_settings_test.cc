#include "agent/host/engine_settings.h"

#include <gtest/gtest.h>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct SettingsFixture {
  Config config;
  NamedFiles files;
  SettingsFixture() { config.node_name = "a"; }
  std::expected<EngineOptions, std::string> options(
      const node::Recovered* earlier = nullptr) const {
    return engine_options({.config = config,
                           .files = files,
                           .earlier = earlier,
                           .advertise = {IpAddress::v4(10, 0, 0, 1), 7946},
                           .bind_port = 7946,
                           .cores = 3});
  }
};

TEST(EngineSettings, OptionsReflectConfiguration) {
  SettingsFixture f;
  f.config.shards = "auto";
  f.config.label = "blue";
  f.config.members_max = 100;
  f.config.detect_others = "500ms";
  f.config.disable_streams = true;
  f.files.hosted = {{"h", {{"k", "v"}}}};
  const auto options = f.options();
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->name, "a");
  EXPECT_NE(options->entropy, Entropy{});
  EXPECT_EQ(options->shards, 3U);
  EXPECT_EQ(options->label, "blue");
  EXPECT_EQ(options->swim.detect_others.within, 500ms);
  EXPECT_FALSE(options->swim.streams);
  EXPECT_EQ(options->capacity.members_max, 100U);
  ASSERT_EQ(options->hosted.size(), 1U);
  EXPECT_EQ(options->hosted[0].advertise, options->advertise);
  EXPECT_GE(options->capacity.hosted_max, 2U);
}

TEST(EngineSettings, PacketSizeMustBeInRangeAndFitQueries) {
  SettingsFixture f;
  f.config.packet_size = 1199;
  EXPECT_EQ(f.options().error(), "packet_size must be 1200 to 1452, not 1199");
  f.config.packet_size = 1200;
  EXPECT_EQ(f.options()->swim.udp_buffer_bytes, 1193U);
  f.config.query_response_size_limit = 1200;
  EXPECT_TRUE(f.options().error().starts_with("packet_size=1200 leaves 1136 bytes"));
}

TEST(EngineSettings, EventOptionsAndZoneReachTheEngine) {
  SettingsFixture f;
  f.config.event_rate_limit = 5'000;
  f.config.event_retention = 1 << 20;
  f.config.zone = "east";
  f.files = read_named_files(f.config).value();
  EXPECT_EQ(f.files.tags, (Tags{{"zone", "east"}}));
  const auto options = f.options();
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->events.bytes_per_second_max, 5'000U);
  EXPECT_EQ(options->capacity.log_store_bytes, 1U << 20);
}

TEST(EngineSettings, ResumesClocksAndIncarnationFromSnapshot) {
  SettingsFixture f;
  node::Recovered earlier;
  earlier.clock = 10;
  earlier.event_clock = 20;
  earlier.query_clock = 30;
  earlier.incarnation = 40;
  const auto options = f.options(&earlier);
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(to_number(options->serf.member_clock), 10U);
  EXPECT_EQ(to_number(options->serf.event_minimum), 21U)
      << "old events must not be delivered again";
  EXPECT_EQ(to_number(options->serf.query_minimum), 31U);
  EXPECT_EQ(to_number(options->earlier_incarnation), 40U);
}

TEST(EngineSettings, InvalidSettingsReturnDescriptiveErrors) {
  const auto error_with = [](auto change) {
    SettingsFixture f;
    change(f);
    return f.options().error();
  };
  EXPECT_EQ(error_with([](auto& f) { f.config.protocol = 1; }),
            "Protocol version '1' too low. Must be in range: [2, 5]");
  EXPECT_EQ(error_with([](auto& f) { f.config.user_event_size_limit = 9217; }),
            "user event size limit exceeds limit of 9216 bytes");
  EXPECT_EQ(error_with([](auto& f) {
              f.config.hosted_max = 1;
              f.files.hosted = {{"h"}};
            }),
            "hosted_max=1 is too small for 1 hosted members plus the local member");
}

TEST(EngineSettings, BroadcastTimeoutGrowsWithHostedMembers) {
  Config config;
  EXPECT_EQ(broadcast_timeout(config, 1), config.broadcast_timeout);
  EXPECT_EQ(broadcast_timeout(config, 10'000), 400s);
}

TEST(NamedFiles, LoadsFilesOrReturnsError) {
  const test::TemporaryDirectory directory;
  Config config;
  config.tags = {{"k", "v"}};
  EXPECT_EQ(read_named_files(config)->tags, config.tags);
  config.tags_file = directory.write("tags", R"({"x": "y"})");
  EXPECT_EQ(read_named_files(config).error(), "Tags config not allowed while using tag files");
  config.tags.clear();
  config.validate_node_names = true;
  config.host_members = directory.write("hosted", R"([{"name": "h"}, {"name": "not a name"}])");
  EXPECT_NE(read_named_files(config).error().find("not a name"), std::string::npos);
  config.validate_node_names = false;
  const auto files = read_named_files(config);
  ASSERT_TRUE(files) << files.error();
  EXPECT_EQ(files->tags, (Tags{{"x", "y"}}));
  EXPECT_EQ(files->hosted.size(), 2U);
  config.keyring_file = "/nope";
  EXPECT_EQ(read_named_files(config).error(), "stat /nope: no such file or directory");
}

}  // namespace
}  // namespace starling::agent
