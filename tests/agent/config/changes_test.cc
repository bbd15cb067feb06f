#include "agent/config/changes.h"

#include <gtest/gtest.h>

#include "agent/config/config.h"

namespace starling::agent {
namespace {

std::vector<std::string> texts(const Config& before, const Config& after) {
  std::vector<std::string> texts;
  for (const ConfigChange& change : config_changes(before, after)) texts.push_back(to_text(change));
  return texts;
}

TEST(ConfigChanges, EmptyForEqualConfigs) {
  EXPECT_TRUE(config_changes({}, {}).empty());
}

TEST(ConfigChanges, FlagsChangesThatNeedRestart) {
  Config before, after;
  after.log_level = "debug";
  after.tags = {{"a", "1"}, {"b", "2"}};
  after.event_handlers = {"x.sh"};
  after.leave_on_terminate = true;
  after.bind = "10.0.0.1";
  after.retry_interval = std::chrono::seconds(5);
  EXPECT_EQ(
      texts(before, after),
      (std::vector<std::string>{"bind: 0.0.0.0 -> 10.0.0.1 (takes effect at the next start)",
                                "event_handlers: [] -> [x.sh]", "leave_on_terminate: false -> true",
                                "log_level: INFO -> DEBUG",
                                "retry_interval: 30s -> 5s (takes effect at the next start)",
                                "tags: [] -> [a=1, b=2]"}));
}

TEST(Reloaded, AppliesOnlyReloadableOptions) {
  Config running, fresh;
  running.bind = "10.0.0.1";
  running.leave_on_terminate = true;
  fresh.bind = "10.0.0.2";
  fresh.log_level = "debug";
  fresh.event_handlers = {"x.sh"};
  const Config next = reloaded(running, fresh);
  EXPECT_EQ(texts(running, next), (std::vector<std::string>{"event_handlers: [] -> [x.sh]",
                                                            "leave_on_terminate: true -> false",
                                                            "log_level: INFO -> DEBUG"}));
  EXPECT_EQ(texts(next, fresh), std::vector<std::string>{
                                    "bind: 10.0.0.1 -> 10.0.0.2 (takes effect at the next start)"});
}

TEST(ReloadedTags, KeepsTagsSetAtRunTime) {
  const Tags before{{"role", "web"}, {"dc", "east"}, {"old", "1"}};
  const Tags now{{"role", "db"}, {"dc", "east"}, {"old", "1"}, {"version", "42"}};
  EXPECT_EQ(reloaded_tags(now, before, before), now);
  EXPECT_EQ(reloaded_tags(now, before, {{"role", "web"}, {"dc", "west"}, {"new", "2"}}),
            (Tags{{"role", "db"}, {"dc", "west"}, {"new", "2"}, {"version", "42"}}));
  EXPECT_EQ(reloaded_tags({}, before, before), Tags{}) << "deleted at run time";
  EXPECT_EQ(reloaded_tags(now, before, {{"role", "proxy"}}).at("role"), "proxy")
      << "a changed configuration overrides the run-time value";
}

TEST(ReloadedTags, UpdatesDetectTag) {
  Config before, fresh;
  before.detect = "1s";
  fresh.detect = "500ms";
  const Tags now{{"detect", "1s"}, {"version", "42"}};
  EXPECT_EQ(reloaded_tags(now, own_tags(before), own_tags(fresh)),
            (Tags{{"detect", "500ms"}, {"version", "42"}}));
  EXPECT_EQ(reloaded_tags(now, own_tags(before), own_tags({})), (Tags{{"version", "42"}}));
}

TEST(ConfigChanges, SnapshotAndCoordinatesNeedRestart) {
  Config before, after;
  after.snapshot_path = "/var/lib/starling";
  after.disable_coordinates = true;
  after.coordinates_max = 100;
  EXPECT_EQ(texts(before, after),
            (std::vector<std::string>{
                "coordinates_max: 0 -> 100 (takes effect at the next start)",
                "disable_coordinates: false -> true (takes effect at the next start)",
                "snapshot_path: '' -> /var/lib/starling (takes effect at the next start)"}));
}

TEST(ConfigChanges, DetectsChangeOfEveryOption) {
  for (const Option& option : all_options) {
    Config after;
    std::visit(
        [&](auto member) {
          auto& value = after.*member;
          if constexpr (std::is_same_v<decltype(value), bool&>) {
            value = !value;
          } else if constexpr (std::is_same_v<decltype(value), std::optional<bool>&>) {
            value = !*value;
          } else if constexpr (std::is_same_v<decltype(value), int&>) {
            ++value;
          } else if constexpr (std::is_same_v<decltype(value), Duration&>) {
            value += std::chrono::seconds(1);
          } else if constexpr (std::is_same_v<decltype(value), Tags&>) {
            value["x"] = "y";
          } else if constexpr (std::is_same_v<decltype(value), std::string&>) {
            value += "x";
          } else {
            value.emplace_back("x");
          }
        },
        option.member);
    const auto changes = config_changes({}, after);
    ASSERT_EQ(changes.size(), 1U) << option.key;
    EXPECT_EQ(changes[0].key, option.key.empty() ? option.flag.name : option.key);
    EXPECT_EQ(changes[0].takes_effect, option.traits.takes_effect);
  }
}

TEST(ConfigChanges, HidesSecretValues) {
  Config before, after;
  before.rpc_auth = "old";
  after.rpc_auth = "new";
  after.encrypt_key = "key";
  EXPECT_EQ(texts(before, after),
            (std::vector<std::string>{
                "encrypt_key: '' -> (hidden) (takes effect at the next start)",
                "rpc_auth: (hidden) -> (hidden) (takes effect at the next start)"}));
}

}  // namespace
}  // namespace starling::agent
