#include "lib/c/config.h"

#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, IgnoredConfigErrorFailsTheCreation) {
  const Config settings = config("a", 1);
  EXPECT_EQ(starling_config_set(settings.get(), "encrypt", first_key), STARLING_EUNSUPPORTED);
  EXPECT_EQ(starling_config_set(settings.get(), "encrypt_key", nullptr), STARLING_EINVAL);
  starling_node* node = nullptr;
  EXPECT_EQ(starling_create(settings.get(), nullptr, 0, 0, &node), STARLING_EUNSUPPORTED);
  EXPECT_STREQ(starling_last_error(), "unknown option \"encrypt\"");
}

TEST_F(Cluster, InconsistentSettingsHaveNoFootprint) {
  for (const auto& option : Options{{"node_name", ""},
                                    {"advertise", "0.0.0.0:1"},
                                    {"advertise", "[::]:1"},
                                    {"shards", "33"},
                                    {"retry_join", "seeds.example"},
                                    {"start_join", "10.0.0.2"},
                                    {"tags", "k=" + std::string(600, 'v')}}) {
    EXPECT_EQ(starling_footprint(config("a", 1, {option}).get()), 0u) << option.first;
  }
}

TEST(CapiConfig, ProfileDoesNotResetAnEarlierTimer) {
  const Config config = config_of({{"probe_timeout", "7ms"}, {"profile", "wan"}});
  const SwimOptions swim = capi::settings_of(*config, capi::NodeKind::managed)->engine.swim;
  EXPECT_EQ(swim.probe_timeout, std::chrono::milliseconds(7));
  EXPECT_EQ(swim.probe_interval, std::chrono::seconds(5));
}

TEST_F(Cluster, SuppliedEntropyServesOneNode) {
  const Config settings = config("a", 1);
  start(1, settings);
  EXPECT_FALSE(settings->entropy);
}

}  // namespace
}  // namespace starling::test
