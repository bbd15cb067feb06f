#include "agent/config/file.h"

#include <gtest/gtest.h>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

std::string file_error_of(std::string_view json) {
  const auto config = decode_config(json);
  return config ? "" : config.error();
}

TEST(ConfigFile, KeysAreCaseInsensitive) {
  const auto config = decode_config(R"({"NODE_NAME": "zz", "Tags": {"a": "b"}, "protocol": 4,
    "retry_interval": "5s", "start_join": ["x", "y"], "leave_on_terminate": true,
    "rpc_auth": null} trailing)");
  ASSERT_TRUE(config) << config.error();
  EXPECT_EQ(config->values.node_name, "zz");
  EXPECT_EQ(config->values.tags, (Tags{{"a", "b"}}));
  EXPECT_EQ(config->values.protocol, 4);
  EXPECT_EQ(config->values.retry_interval, 5s);
  EXPECT_EQ(config->values.start_join, (std::vector<std::string>{"x", "y"}));
  EXPECT_TRUE(config->values.leave_on_terminate);
  EXPECT_TRUE(config->values.rpc_auth.empty());
}

// The expected texts come from Serf's decoder.
TEST(ConfigFile, ErrorsMatchSerf) {
  EXPECT_EQ(file_error_of(R"({"foo":1,"bar":2})"),
            "1 error(s) decoding:\n\n* '' has invalid keys: bar, foo");
  EXPECT_EQ(file_error_of(R"({"node_name":5})"),
            "1 error(s) decoding:\n\n* 'node_name' expected type 'string', got unconvertible type "
            "'float64', value: '5'");
  EXPECT_EQ(file_error_of(R"({"protocol":"x"})"),
            "1 error(s) decoding:\n\n* 'protocol' expected type 'int', got unconvertible type "
            "'string', value: 'x'");
  EXPECT_EQ(file_error_of(R"({"tags":["a"]})"),
            "1 error(s) decoding:\n\n* 'tags' expected a map, got 'slice'");
  EXPECT_EQ(file_error_of(R"({"leave_on_terminate":"yes"})"),
            "1 error(s) decoding:\n\n* 'leave_on_terminate' expected type 'bool', got "
            "unconvertible type 'string', value: 'yes'");
  EXPECT_EQ(file_error_of(R"({"retry_interval":"5x"})"),
            "time: unknown unit \"x\" in duration \"5x\"");
  EXPECT_EQ(file_error_of(R"({"start_join":"a"})"),
            "1 error(s) decoding:\n\n* 'start_join': source data must be an array or slice, got "
            "string");
  EXPECT_EQ(file_error_of(R"({"start_join":[1]})"),
            "1 error(s) decoding:\n\n* 'start_join[0]' expected type 'string', got unconvertible "
            "type 'float64', value: '1'");
  EXPECT_EQ(file_error_of(R"([1])"), "'' expected a map, got 'slice'");
  EXPECT_EQ(file_error_of(""), "EOF");
  EXPECT_EQ(file_error_of(R"({"node_name":5,"protocol":"x","tags":{"a":1,"b":2}})"),
            "4 error(s) decoding:\n\n"
            "* 'node_name' expected type 'string', got unconvertible type 'float64', value: '5'\n"
            "* 'protocol' expected type 'int', got unconvertible type 'string', value: 'x'\n"
            "* 'tags[a]' expected type 'string', got unconvertible type 'float64', value: '1'\n"
            "* 'tags[b]' expected type 'string', got unconvertible type 'float64', value: '2'");
  EXPECT_EQ(file_error_of(R"({"protocol":"x","strange":1})"),
            "2 error(s) decoding:\n\n* '' has invalid keys: strange\n"
            "* 'protocol' expected type 'int', got unconvertible type 'string', value: 'x'");
  EXPECT_TRUE(file_error_of("{bad").starts_with("parse error at line 1, column 2"));
  EXPECT_FALSE(file_error_of(std::string(100'000, '[')).empty());
}

// As in Serf, a second spelling of a key is an unknown key, whatever its value.
TEST(ConfigFile, RejectsKeysThatDifferOnlyInCase) {
  EXPECT_EQ(file_error_of(R"({"BIND":"a","bind":""})"),
            "1 error(s) decoding:\n\n* '' has invalid keys: BIND");
  EXPECT_EQ(file_error_of(R"({"start_join":null,"Start_Join":["x"]})"),
            "1 error(s) decoding:\n\n* '' has invalid keys: Start_Join");
}

TEST(ConfigFile, ReportsSameInvalidDurationAsSerf) {
  EXPECT_TRUE(file_error_of(R"({"retry_interval":"1x","broadcast_timeout":"2x",
      "reconnect_interval":"3x","reconnect_timeout":"4x","tombstone_timeout":"5x"})")
                  .ends_with("\"3x\""));
  EXPECT_TRUE(file_error_of(R"({"broadcast_timeout":"2x","retry_interval":"1x",
      "tombstone_timeout":"5x"})")
                  .ends_with("\"5x\""));
  EXPECT_TRUE(
      file_error_of(R"({"broadcast_timeout":"2x","retry_interval":"1x"})").ends_with("\"1x\""));
}

TEST(ConfigFile, ReadsDirectoryByNameWithoutRecursion) {
  const test::TemporaryDirectory directory;
  directory.write("b.json", R"({"node_name":"b"})");
  directory.write("a.json", R"({"node_name":"a"})");
  directory.write("c.txt", "not json");
  std::filesystem::create_directory(directory.path("d.json"));
  const auto configs = read_config_files({{directory.path(""), true}});
  ASSERT_TRUE(configs) << configs.error();
  ASSERT_EQ(configs->size(), 2U);
  EXPECT_EQ((*configs)[0].values.node_name, "a");
  EXPECT_EQ((*configs)[1].values.node_name, "b");
}

TEST(ConfigFile, ErrorsNameTheFile) {
  EXPECT_EQ(read_config_files({{"/nonexistent", false}}).error(),
            "Error reading '/nonexistent': open /nonexistent: no such file or directory");
  EXPECT_EQ(read_config_files({{"/nonexistent", true}}).error(),
            "Error reading '/nonexistent': open /nonexistent: no such file or directory");
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("x.json", R"({"foo":1})");
  EXPECT_EQ(read_config_files({{path, false}}).error(),
            "Error decoding '" + path +
                "': 1 error(s) decoding:\n\n* '' has invalid keys: foo\n\n" + path +
                ":1: \"foo\" is not a key of the configuration");
}

TEST(ConfigFile, ErrorsIncludeLineNumbers) {
  const auto config = decode_config(R"({
  "node_name": 5,
  "Fooo": true,
  "tags": {
    "a": "b",
    "c": 1
  },
  "retry_interval": "5x",
  "start_join": ["x",
    7],
  "mdns": {"interface": "eth0",
    "speed": 3}
})",
                                    "a.json");
  ASSERT_FALSE(config);
  EXPECT_EQ(config.error().substr(config.error().find("\n\na.json")),
            "\n\na.json:2: node_name must be a string, not a number\n"
            "a.json:3: \"Fooo\" is not a key of the configuration\n"
            "a.json:6: tags[c] must be a string, not a number\n"
            "a.json:8: retry_interval: time: unknown unit \"x\" in duration \"5x\"\n"
            "a.json:10: start_join[1] must be a string, not a number\n"
            "a.json:12: \"speed\" is not a key of mdns");
  EXPECT_EQ(decode_config("{\"protocol\":\n true}", "f").error(),
            "1 error(s) decoding:\n\n* 'protocol' expected type 'int', got unconvertible type "
            "'bool', value: 'true'\n\nf:1: protocol must be a number, not true or false");
}

TEST(ConfigFile, ValidatesEveryFileOfDirectory) {
  const test::TemporaryDirectory directory;
  directory.write("a.json", R"({"x":1})");
  directory.write("b.json", R"({"node_name":"b"})");
  directory.write("c.json", R"({"y":1})");
  const auto faults = config_faults({directory.path(""), true});
  ASSERT_EQ(faults.size(), 2U);
  EXPECT_NE(faults[0].find("a.json:1: \"x\""), std::string::npos) << faults[0];
  EXPECT_NE(faults[1].find("c.json:1: \"y\""), std::string::npos) << faults[1];
  EXPECT_EQ(config_faults({"/nonexistent", true}).size(), 1U);
  // An empty directory is an error, because nothing was validated.
  const test::TemporaryDirectory empty;
  const auto nothing = config_faults({empty.path(""), true});
  ASSERT_EQ(nothing.size(), 1U);
  EXPECT_TRUE(nothing[0].ends_with("': no *.json file in it")) << nothing[0];
}

TEST(ConfigFile, ReadsDiscoveryAndTelemetryKeys) {
  const auto config = decode_config(R"({"discover":"prod","enable_syslog":true,
    "syslog_facility":"DAEMON","statsd_addr":"a:1","statsite_addr":"b:2",
    "disable_name_resolution":true,"validate_node_names":true,
    "mdns":{"interface":"eth1","disable_ipv6":true}})");
  ASSERT_TRUE(config) << config.error();
  EXPECT_EQ(config->values.discover, "prod");
  EXPECT_TRUE(config->values.enable_syslog);
  EXPECT_EQ(config->values.syslog_facility, "DAEMON");
  EXPECT_EQ(config->values.statsd_addr, "a:1");
  EXPECT_EQ(config->values.statsite_addr, "b:2");
  EXPECT_TRUE(config->values.disable_name_resolution && config->values.validate_node_names);
  EXPECT_EQ(config->values.mdns_interface, "eth1");
  EXPECT_TRUE(config->values.mdns_disable_ipv6 && !config->values.mdns_disable_ipv4);
}

}  // namespace
}  // namespace starling::agent
