#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(KvCommand, WritesAndPrintsValues) {
  const AgentShell agent;
  const Command kv = kv_command();
  EXPECT_EQ(agent.out(kv, {"set", "web/limit", "20"}), "Key 'web/limit' set\n");
  agent.out(kv, {"set", "web/name", "x\x1b"});
  EXPECT_EQ(agent.out(kv, {"get", "web/limit"}), "20\n");
  EXPECT_EQ(agent.out(kv, {"list"}), "web/limit  20     a\nweb/name   x\\x1b  a\n");
  EXPECT_EQ(agent.out(kv, {"list", "none"}), "");
  EXPECT_EQ(agent.out(kv, {"sum", "web/"}), "20\n");
  EXPECT_TRUE(agent.out(kv, {"-format=json", "get", "web/limit"})
                  .starts_with(R"({"key":"web/limit","value":"20","writer":"a","id":)"));
  EXPECT_EQ(agent.json(kv, {"list"})["entries"][1]["value"], "x\x1b");
  EXPECT_EQ(agent.out(kv, {"-format=json", "sum"}), "{\"total\":20,\"numbers\":1,\"others\":1}\n");
  EXPECT_EQ(agent.out(kv, {"delete", "web/name"}), "Key 'web/name' deleted\n");
  EXPECT_EQ(agent.err(kv, {"get", "web/name"}), "Error in get: key not found: 'web/name'\n");
  EXPECT_EQ(agent.err(kv, {"delete", "x"}), "Error in delete: key not found: 'x'\n");
}

TEST(KvCommand, PrintsBinaryValueAsBase64InJson) {
  const AgentShell agent;
  agent.out(kv_command(), {"set", "-ttl=1h", "k", "\xff"});
  const nlohmann::json entry = agent.json(kv_command(), {"get", "k"});
  EXPECT_EQ(entry.at("value_base64"), "/w==");
  EXPECT_NEAR(entry.at("ttl_ms").get<double>(), 3'600'000, 600'000);
  agent.out(kv_command(), {"set", "\xff", "v"});
  EXPECT_EQ(agent.json(kv_command(), {"list"})["entries"][1]["key_base64"], "/w==");
}

TEST(KvCommand, RejectsInvalidArguments) {
  for (const std::vector<std::string>& arguments : {std::vector<std::string>{},
                                                    {"double", "a"},
                                                    {"get"},
                                                    {"set", "a"},
                                                    {"set", "a", "b", "c"}}) {
    EXPECT_EQ(run_command(kv_command(), arguments).status, 1);
  }
}

TEST(KvCommand, WatchRunsUntilAgentExits) {
  std::string answers, requests;
  for (const std::uint64_t sequence : {1, 2, 2}) {
    append(answers, ResponseHeader{.error = "", .sequence = sequence});
  }
  append(answers, KvChange{.key = "a b", .value = "1", .writer = "x", .id = 5});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, KvChange{.live = true});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, KvChange{.key = "c", .writer = "x", .id = 6, .deleted = true});
  append(requests, RequestHeader{.command = "handshake", .sequence = 1});
  append(requests, HandshakeRequest{.version = 1});
  append(requests, RequestHeader{.command = "stream", .sequence = 2});
  append(requests, StreamRequest{.type = "kv:a"});
  OneShotServer server(answers, requests.size());
  const Outcome outcome =
      run_command(kv_command(), {"-rpc-addr=" + server.address(), "watch", "a"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out + outcome.err,
            "set a b 1\nlive\ndelete c\nthe agent has exited or crashed\n");
  EXPECT_EQ(server.received(), requests);
}

}  // namespace
}  // namespace starling::agent::cli
