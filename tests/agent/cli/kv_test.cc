#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

const KvResponse two{.entries = {{.key = "web/limit", .value = "20", .writer = "a", .id = 5},
                                 {.key = "web/name", .value = "x\x1b", .writer = "b", .id = 6}},
                     .total = 20,
                     .numbers = 1,
                     .others = 1};

// Runs the command against an agent that sends this response.
Outcome kv(const KvResponse& answer, const std::string& error, std::vector<std::string> arguments) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = error, .sequence = 2});
  append(bytes, answer);
  OneShotServer server(bytes, SIZE_MAX);
  arguments.insert(arguments.begin(), "-rpc-addr=" + server.address());
  return run_command(kv_command(), arguments);
}

TEST(KvCommand, PrintsValues) {
  EXPECT_EQ(kv({.entries = {two.entries[0]}}, "", {"get", "web/limit"}).out, "20\n");
  EXPECT_EQ(kv(two, "", {"list"}).out, "web/limit  20     a\nweb/name   x\\x1b  b\n");
  EXPECT_EQ(kv({}, "", {"list", "none"}).out, "");
  EXPECT_EQ(kv(two, "", {"sum", "web/"}).out, "20\n");
}

TEST(KvCommand, ConfirmsWrites) {
  EXPECT_EQ(kv(two, "", {"set", "a", "1"}).out, "Key 'a' set\n");
  EXPECT_EQ(kv(two, "", {"delete", "a"}).out, "Key 'a' deleted\n");
}

TEST(KvCommand, PrintsJson) {
  EXPECT_EQ(kv({.entries = {two.entries[0]}}, "", {"-format=json", "get", "web/limit"}).out,
            "{\"key\":\"web/limit\",\"value\":\"20\",\"writer\":\"a\",\"id\":5}\n");
  const auto list = nlohmann::json::parse(kv(two, "", {"-format=json", "list"}).out);
  EXPECT_EQ(list["entries"][1]["value"], "x\x1b");
  EXPECT_EQ(kv(two, "", {"-format=json", "sum"}).out,
            "{\"total\":20,\"numbers\":1,\"others\":1}\n");
}

TEST(KvCommand, PrintsBinaryValueAsBase64InJson) {
  const KvEntry binary{.key = "k", .value = "\xff", .writer = "a", .id = 5, .ttl_ns = 1'500'000};
  EXPECT_EQ(kv({.entries = {binary}}, "", {"-format=json", "get", "k"}).out,
            R"({"key":"k","value_base64":"/w==","writer":"a","id":5,"ttl_ms":2})"
            "\n");
  EXPECT_TRUE(kv({.entries = {{.key = "\xff"}}}, "", {"-format=json", "list"})
                  .out.contains(R"("key_base64":"/w==")"));
}

TEST(KvCommand, ReportsAgentErrors) {
  const Outcome outcome = kv({}, "key not found: 'a'", {"get", "a"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out, "") << "a script would mistake the error for the value";
  EXPECT_EQ(outcome.err, "Error in get: key not found: 'a'\n");
  EXPECT_EQ(kv({}, "key not found: 'a'", {"delete", "a"}).err,
            "Error in delete: key not found: 'a'\n");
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
