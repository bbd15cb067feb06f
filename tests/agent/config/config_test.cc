#include "agent/config/config.h"

#include <map>

#include <gtest/gtest.h>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

std::expected<LoadedConfig, ConfigError> load(std::vector<std::string> arguments) {
  return load_config(arguments);
}

std::string load_error_of(std::vector<std::string> arguments) {
  const auto loaded = load_config(arguments);
  return loaded ? "" : loaded.error().text;
}

TEST(Config, Defaults) {
  const auto loaded = load({});
  ASSERT_TRUE(loaded);
  EXPECT_TRUE(loaded->warnings.empty());
  EXPECT_EQ(loaded->config.bind, "0.0.0.0");
  EXPECT_EQ(loaded->config.rpc_addr, "127.0.0.1:7373");
  EXPECT_EQ(loaded->config.protocol, 5);
  EXPECT_EQ(loaded->config.retry_interval, 30s);
  EXPECT_FALSE(loaded->config.disable_compression);
}

// Flags override files, which override defaults. Tags merge, lists append, booleans only turn on.
TEST(Config, MergeOrder) {
  const test::TemporaryDirectory directory;
  const std::string first = directory.write("1.json", R"({"node_name":"one","bind":"127.0.0.1",
    "tags":{"a":"1","b":"1"},"start_join":["x"],"leave_on_terminate":true,"protocol":3})");
  const std::string second = directory.write("2.json", R"({"node_name":"two","tags":{"b":"2"},
    "start_join":["y"],"leave_on_terminate":false,"bind":"","protocol":0})");
  const auto loaded = load({"-config-file", first, "-config-file=" + second, "-tag", "c=3", "-join",
                            "z", "-node", "three"});
  ASSERT_TRUE(loaded) << loaded.error().text;
  const Config& config = loaded->config;
  EXPECT_EQ(config.node_name, "three");
  EXPECT_EQ(config.bind, "127.0.0.1");
  EXPECT_EQ(config.protocol, 3);
  EXPECT_EQ(config.tags, (Tags{{"a", "1"}, {"b", "2"}, {"c", "3"}}));
  EXPECT_EQ(config.start_join, (std::vector<std::string>{"x", "y", "z"}));
  EXPECT_TRUE(config.leave_on_terminate);
}

TEST(Config, HostingFromFilesAndFlags) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.write("1.json", R"({"host_members":"a:3","hosted_max":9})");
  const auto of_file = load({"-config-file", file});
  ASSERT_TRUE(of_file) << of_file.error().text;
  EXPECT_EQ(of_file->config.host_members, "a:3");
  EXPECT_EQ(of_file->config.hosted_max, 9);
  const auto of_flags = load({"-config-file", file, "-host-members", "b:4", "-hosted-max", "10"});
  EXPECT_EQ(of_flags->config.host_members, "b:4");
  EXPECT_EQ(of_flags->config.hosted_max, 10);
  EXPECT_EQ(load_error_of({"-hosted-max", "-1"}),
            "hosted_max must be 1 to 1048576, or 0 for automatic, not -1");
}

TEST(Config, OnlyFlagDisablesCompression) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.write("1.json", R"({"enable_compression":false})");
  EXPECT_FALSE(load({"-config-file", file})->config.disable_compression);
  EXPECT_TRUE(load({"-disable-compression"})->config.disable_compression);
}

TEST(Config, ErrorsMatchSerf) {
  EXPECT_EQ(load_error_of({"-tag", "foo"}), "Error: Invalid tag: 'foo'");
  EXPECT_EQ(load_error_of({"-retry-interval", "1"}), "Error: time: missing unit in duration \"1\"");
  EXPECT_EQ(load_error_of({"-encrypt", "abc"}),
            "Invalid encryption key: illegal base64 data at input byte 0");
  EXPECT_EQ(load_error_of({"-encrypt", "5s", "-log-level", "foo"}),
            "Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]");
  EXPECT_EQ(load_error_of({"-encrypt", "5s", "-keyring-file", "x"}),
            "Invalid encryption key: illegal base64 data at input byte 0");
  EXPECT_EQ(load_error_of({"-encrypt", "MTIz", "-keyring-file", "x"}),
            "Encryption key not allowed while using a keyring");
  EXPECT_EQ(load_error_of({"-log-level", "foo"}),
            "Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]");
  EXPECT_EQ(load_error_of({"-profile", "foo"}), "Unknown profile: foo");
  EXPECT_EQ(load_error_of({"-event-handler", "foo=bar"}),
            "Invalid event script: Event 'foo' invoking 'bar'");
  EXPECT_EQ(load_error_of({"-io", "xdp"}),
            "Unknown -io: xdp. It must be one of auto, uring, sockets, dpdk");
  EXPECT_EQ(load_error_of({"-dpdk-args", "-m 32"}), "-dpdk-args requires -io=dpdk");
  EXPECT_EQ(load_error_of({"-io", "dpdk", "-dpdk-args", "-m 32"}), "");
  EXPECT_EQ(load_error_of({"-syslog=false"}), "");
}

// The whole command line is parsed first, and the last value of a flag wins.
TEST(Config, ReportsTagAndDurationErrorsAfterParsing) {
  EXPECT_EQ(load_error_of({"-tag=a", "-retry-interval=1x", "-nonsense"}),
            "flag provided but not defined: -nonsense");
  EXPECT_EQ(load_error_of({"-broadcast-timeout=1x", "-retry-interval=5x", "-tag=a", "-tag=b"}),
            "Error: Invalid tag: 'a'");
  EXPECT_EQ(load_error_of({"-broadcast-timeout=1x", "-retry-interval=5x"}),
            "Error: time: unknown unit \"x\" in duration \"5x\"");
  const auto loaded = load({"-retry-interval=1x", "-retry-interval=5s", "-broadcast-timeout="});
  ASSERT_TRUE(loaded) << loaded.error().text;
  EXPECT_EQ(loaded->config.retry_interval, 5s);
  EXPECT_EQ(loaded->config.broadcast_timeout, 5s);
  EXPECT_TRUE(load({"-retry-interval=0s", "-broadcast-timeout=0s"})->warnings.empty());
}

TEST(Config, FlagErrorsRequestHelp) {
  const auto wrong = load({"-x"});
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().kind, ConfigError::Kind::flags);
  EXPECT_EQ(wrong.error().text, "flag provided but not defined: -x");
  EXPECT_EQ(load({"-h"}).error().kind, ConfigError::Kind::help);
  EXPECT_EQ(load_error_of({"-retry-max", "x"}),
            "invalid value \"x\" for flag -retry-max: parse error");
}

TEST(Config, ValidatesBoundsOfStarlingOptions) {
  const auto loaded = load({"-event-handler-timeout", "0s", "-members-max", "100"});
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->config.event_handler_timeout, 0s);
  EXPECT_EQ(loaded->config.members_max, 100);
  EXPECT_EQ(load_error_of({"-members-max", "-1"}), "members_max must be 1 to 16777216, not -1");
  EXPECT_EQ(load_error_of({"-event-handler-timeout", "-1s"}),
            "event_handler_timeout must not be negative");
}

TEST(Config, ReadsLabelOptions) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.write(
      "1.json", R"({"label":"red","skip_inbound_label_check":true,"disable_auto_rejoin":true})");
  const auto loaded = load({"-config-file", file});
  ASSERT_TRUE(loaded) << loaded.error().text;
  EXPECT_EQ(loaded->config.label, "red");
  EXPECT_TRUE(loaded->config.skip_inbound_label_check);
  EXPECT_TRUE(loaded->config.disable_auto_rejoin);
  EXPECT_EQ(load({"-config-file", file, "-label", "blue"})->config.label, "blue");
  EXPECT_EQ(load_error_of({"-label", std::string(256, 'x')}),
            "label must have at most 255 bytes, not 256");
}

TEST(Config, ReadsAndValidatesRpcLimits) {
  const test::TemporaryDirectory directory;
  const auto with = [&](const std::string& json) {
    return load({"-config-file", directory.write("1.json", json)});
  };
  const Config usual = with("{}")->config;
  EXPECT_EQ(usual.rpc_clients_max, 128);
  EXPECT_EQ(usual.rpc_request_bytes_max, 1 << 20);
  EXPECT_EQ(usual.rpc_handshake_timeout, 10s);
  EXPECT_EQ(usual.rpc_request_timeout, 10s);
  EXPECT_EQ(usual.rpc_stall_timeout, 60s);
  const Config own = with(R"({"rpc_clients_max":5,"rpc_request_bytes_max":20000,
      "rpc_handshake_timeout":"0s","rpc_request_timeout":"3s","rpc_stall_timeout":"4s"})")
                         ->config;
  EXPECT_EQ(own.rpc_clients_max, 5);
  EXPECT_EQ(own.rpc_request_bytes_max, 20'000);
  EXPECT_EQ(own.rpc_handshake_timeout, 0s);
  EXPECT_EQ(own.rpc_request_timeout, 3s);
  EXPECT_EQ(own.rpc_stall_timeout, 4s);
  for (const auto& [json, error] : std::map<std::string, std::string>{
           {R"({"rpc_clients_max":0})", "rpc_clients_max must be 1 to 900, not 0"},
           {R"({"rpc_request_bytes_max":1})",
            "rpc_request_bytes_max must be 16384 to 67108864, not 1"},
           {R"({"rpc_stall_timeout":"-1s"})", "rpc_stall_timeout must not be negative"}}) {
    const auto refused = with(json);
    ASSERT_FALSE(refused) << json;
    EXPECT_EQ(refused.error().text, error);
  }
}

TEST(Config, WarnsAndRaisesShortIntervals) {
  const auto loaded =
      load({"-retry-interval", "100ms", "-broadcast-timeout", "1ms", "-rejoin", "-role", "web"});
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->config.retry_interval, 1s);
  EXPECT_EQ(loaded->config.broadcast_timeout, 1s);
  EXPECT_EQ(loaded->config.tags, (Tags{{"role", "web"}}));
  // Warnings have Serf's order and are also returned with an error.
  const std::vector<std::string> warnings{
      "Deprecation warning: 'Role' has been replaced with 'Tags'",
      "Warning: 'RetryInterval' is too low. Setting to 1s",
      "Warning: 'BroadcastTimeout' is too low. Setting to 1s",
      "Warning: 'RejoinAfterLeave' enabled without snapshot file"};
  EXPECT_EQ(loaded->warnings, warnings);
  const auto refused = load({"-retry-interval", "100ms", "-broadcast-timeout", "1ms", "-rejoin",
                             "-role", "web", "-profile=x"});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().warnings, warnings);
}

TEST(Config, DetectSetsTagAndIsValidated) {
  const auto tags_of = [](std::vector<std::string> arguments) {
    const auto loaded = load(std::move(arguments));
    return loaded ? own_tags(loaded->config) : Tags{{"error", loaded.error().text}};
  };
  EXPECT_EQ(tags_of({"-detect", "1s", "-tag", "a=b"}), (Tags{{"a", "b"}, {"detect", "1s"}}));
  EXPECT_EQ(tags_of({"-detect", "500ms,dry-run"}), (Tags{{"detect", "500ms,dry-run"}}));
  EXPECT_EQ(tags_of({"-detect", "1s", "-tag", "detect=2s"}), (Tags{{"detect", "2s"}}));
  EXPECT_EQ(tags_of({"-detect", "1s", "-tag", "detect="}), (Tags{{"detect", ""}}));
  EXPECT_EQ(tags_of({"-detect", "1s", "-tags-file", "x"}), (Tags{{"detect", "1s"}}));
  EXPECT_EQ(tags_of({"-detect-others", "1m"}), Tags{});
  for (const char* const wrong :
       {"soon", "1", "10ms", "61s", "1s,later", "1s,dry-run,dry-run", "-1s"}) {
    for (const std::string flag : {"-detect", "-detect-others"}) {
      EXPECT_EQ(
          load_error_of({flag, wrong}),
          flag +
              " must be off or a duration from 20ms to 1m, such as 500ms, 1s or 1s,dry-run; not " +
              wrong);
    }
  }
}

TEST(Config, RejoinWithSnapshotDoesNotWarn) {
  const auto loaded = load({"-snapshot", "file", "-rejoin"});
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->config.snapshot_path, "file");
  EXPECT_TRUE(loaded->config.rejoin_after_leave);
  EXPECT_TRUE(loaded->warnings.empty());
}

TEST(Config, LaterFileTurnsDetectionOff) {
  const test::TemporaryDirectory directory;
  directory.write("agent.json", R"({"detect": "1s", "detect_others": "1s"})");
  directory.write("local.json", R"({"detect": "off", "detect_others": "off"})");
  const auto loaded = load({"-config-dir", directory.path("")});
  ASSERT_TRUE(loaded);
  EXPECT_EQ(own_tags(loaded->config), (Tags{{"detect", "off"}}));
  EXPECT_EQ(loaded->config.detect_others, "");
}

TEST(Config, WarnsAboutIneffectiveArguments) {
  const auto warning_of = [](std::vector<std::string> arguments) {
    const auto loaded = load(std::move(arguments));
    return loaded && loaded->warnings.size() == 1 ? loaded->warnings.front() : "";
  };
  EXPECT_TRUE(warning_of({"-replay", "true", "-label", "x"}).contains("argument 2 is not a flag"));
  EXPECT_TRUE(warning_of({"-journal", "x"}).contains("without -sequencer"));
  EXPECT_TRUE(
      warning_of({"-journal", "x", "-sequencer", "web/*"}).contains("does not support wildcards"));
}

TEST(Config, RejectsJournalUrlWithoutEtcdPrefix) {
  for (const std::string url : {"http://a:2379", "etcd://a:2379"}) {
    EXPECT_TRUE(load_error_of({"-sequencer", "all", "-journal", url}).contains("-journal must"));
  }
  EXPECT_EQ(load_error_of({"-sequencer", "all", "-journal", "etcd:https://a:2379"}), "");
}

}  // namespace
}  // namespace starling::agent
