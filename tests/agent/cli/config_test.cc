#include "tests/agent/cli/replay.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::cli {
namespace {

TEST(ConfigCommand, AcceptsValidFiles) {
  const test::TemporaryDirectory directory;
  directory.write("a.json", R"({"node_name":"a","rejoin_after_leave":true})");
  const std::string file = directory.write("b.txt", R"({"tags":{"x":"y"}})");
  const Outcome outcome = run_command(config_command(), {"check", directory.path(""), file});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.err + outcome.out,
            "Warning: 'RejoinAfterLeave' enabled without snapshot file\nConfiguration is valid!\n");
}

TEST(ConfigCommand, ReportsErrorsOfEveryFile) {
  const test::TemporaryDirectory directory;
  directory.write("a.json", "{\n\"nod\": 1}");
  directory.write("b.json", "{\n\n\"protocol\": \"x\"}");
  const Outcome outcome = run_command(config_command(), {"check", directory.path("")});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_NE(outcome.err.find("a.json:2: \"nod\" is not a key"), std::string::npos) << outcome.err;
  EXPECT_NE(outcome.err.find("b.json:3: protocol must be a number"), std::string::npos)
      << outcome.err;
}

TEST(ConfigCommand, RejectsInvalidLogLevel) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.write("a.json", R"({"log_level":"loud"})");
  const Outcome outcome = run_command(config_command(), {"check", file});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.err,
            "Invalid log level: LOUD. Valid log levels are: [TRACE DEBUG INFO WARN ERR]\n");
}

TEST(ConfigCommand, PrintsResultAsJson) {
  const test::TemporaryDirectory directory;
  const std::string good = directory.write("a.json", R"({"rejoin_after_leave":true})");
  EXPECT_EQ(run_command(config_command(), {"check", "-format=json", good}).out,
            R"({"valid":true,"faults":[],"warnings":["Warning: 'RejoinAfterLeave' enabled without )"
            "snapshot file\"]}\n");
  const std::string bad = directory.write("b.json", R"({"log_level":"loud"})");
  const Outcome outcome = run_command(config_command(), {"-format", "json", "check", bad});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(nlohmann::json::parse(outcome.out)["valid"], false);
}

TEST(ConfigCommand, RequiresCheckAndAPath) {
  for (const auto& arguments : {std::vector<std::string>{}, {"check"}, {"show", "x"}}) {
    const Outcome outcome = run_command(config_command(), arguments);
    EXPECT_EQ(outcome.status, 1);
    EXPECT_TRUE(outcome.err.starts_with("The subcommand 'check' and at least one path"))
        << outcome.err;
  }
}

TEST(ConfigCommand, ReportsErrorsThatWouldFailStartup) {
  const test::TemporaryDirectory directory;
  const std::string keyring = directory.write("keyring", R"(["KEY"])");
  const std::vector<std::pair<std::string, std::string>> cases{
      {R"("bind": "10.0.0.1:99999")", "bind: "},
      {R"("advertise": "10.0.0.1:99999")", "advertise: "},
      {R"("rpc_addr": "7373")", "rpc_addr: "},
      {R"("detect_exempt": ["consul"])", "-detect-exempt must be key=value"},
      {R"("dns_addr": "8600")", "dns_addr: "},
      {R"("http_addr": "7380")", "http_addr: "},
      {R"("http_addr": ":7380", "http_auth_file": "/no/such")", "http_auth_file: "},
      {R"("http_addr": ":7380", "http_tls_key": ")" + keyring + '"', "must be set together"},
      {R"("keyring_file": ")" + keyring + '"', "illegal base64"},
      {R"("encrypt_key": "YWJj")", "key size"},
      {R"("protocol": 9)", "too high"},
      {R"("tags_file": "x", "tags": {"a": "b"})", "not allowed"}};
  const auto checked = [&](const std::string& keys) {
    return run_command(config_command(), {"check", directory.write("a.json", "{" + keys + "}")});
  };
  for (const auto& [keys, fault] : cases) {
    const Outcome outcome = checked(keys);
    EXPECT_EQ(outcome.status, 1) << keys;
    EXPECT_TRUE(outcome.err.contains(fault)) << outcome.err;
  }
  EXPECT_EQ(checked(R"("rpc_addr": "/run/x", "bind": "[::]", "host_members": "a:3")").status, 0);
}

}  // namespace
}  // namespace starling::agent::cli
