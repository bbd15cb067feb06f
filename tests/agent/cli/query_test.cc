#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(QueryCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:query", query_command());
  expect_as_recorded("cli:query_json", query_command());
  expect_as_recorded("cli:query_default", query_command());
  expect_as_recorded("cli:query_internal", query_command());
}

TEST(AnchoredExpression, AddsNoGroupToTheSubsetOfAllMembers) {
  EXPECT_EQ(anchored_expression("(web|api)-1|db"), "^(web|api)-1$|^db$");
  EXPECT_EQ(anchored_expression(R"([|]|a\||)"), R"(^[|]$|^a\|$|^$)");
  EXPECT_EQ(anchored_expression("a|(?i)b|c"), "^(?:a|(?i)b|c)$");
}

TEST(QueryCommand, RejectsInvalidArguments) {
  const auto first_line = [](const std::vector<std::string>& arguments) {
    const Outcome outcome = run_command(query_command(), arguments);
    EXPECT_EQ(outcome.status, 1);
    return outcome.err.substr(0, outcome.err.find('\n'));
  };
  EXPECT_EQ(first_line({}), "A query name must be specified.");
  EXPECT_EQ(first_line({"a", "b", "c"}),
            "Too many command line arguments. Only a name and payload must be specified.");
  EXPECT_EQ(first_line({"-relay-factor=256", "load"}), "Relay factor must be between 0 and 255");
  EXPECT_EQ(first_line({"-relay-factor=-1", "load"}), "Relay factor must be between 0 and 255");
  EXPECT_EQ(first_line({"-tag=broken", "load"}), "Error: Invalid tag: 'broken'");
  EXPECT_TRUE(first_line({"-tag=role=", "load"}).contains("role is empty"));
  EXPECT_TRUE(first_line({"-tag=role=*", "load"}).contains("invalid regular expression"));
  EXPECT_TRUE(first_line({"-tag=role=a", "-tag=role=b", "load"}).contains("repeats a key"));
  EXPECT_TRUE(first_line({"load", "-no-ack", "false"}).contains("write -no-ack=false"));
  EXPECT_TRUE(first_line({"load", "-rpc-addr="}).contains("-rpc-addr is empty"));
  EXPECT_TRUE(first_line({"-bad", "-format", "json"}).starts_with(R"({"error")"));
  EXPECT_EQ(run_command(query_command(), {"-timeout=soon", "load"}, true).err,
            "invalid value \"soon\" for flag -timeout: parse error\n");
}

// Returns the bytes of an agent that accepts the query and sends these records.
std::string query_responses(const std::vector<QueryRecord>& records) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = "", .sequence = 2});
  for (const QueryRecord& record : records) {
    append(bytes, ResponseHeader{.error = "", .sequence = 2});
    append(bytes, record);
  }
  return bytes;
}

Outcome run_with_records(const std::vector<QueryRecord>& records,
                         std::vector<std::string> arguments) {
  OneShotServer server(query_responses(records), SIZE_MAX);
  arguments.insert(arguments.begin(), "-rpc-addr=" + server.address());
  return run_command(query_command(), arguments, true);
}

TEST(QueryCommand, TextStripsTrailingNewlineOfResponse) {
  const Outcome outcome = run_with_records(
      {{"a", "", "ack"}, {"a", "one\ntwo\n", "response"}, {"b", "", "response"}, {"", "", "done"}},
      {"load"});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out,
            "Query 'load' dispatched\nAck from 'a'\nResponse from 'a': one\ntwo\n"
            "Response from 'b': \nTotal Acks: 1\nTotal Responses: 2\n");
  EXPECT_EQ(run_with_records({{"b", "x", "response"}, {"", "", "done"}}, {"-no-ack", "load"}).out,
            "Query 'load' dispatched\nResponse from 'b': x\nTotal Responses: 1\n");
}

TEST(QueryCommand, JsonKeepsTrailingNewline) {
  EXPECT_EQ(run_with_records({{"b", "x\n", "response"}, {"a", "<1>", "response"}, {"", "", "done"}},
                             {"-format=json", "load"})
                .out,
            "{\n  \"Acks\": null,\n  \"Responses\": {\n    \"a\": \"\\u003c1\\u003e\",\n"
            "    \"b\": \"x\\n\"\n  }\n}\n");
}

TEST(QueryCommand, IgnoresRecordsWithoutSender) {
  const std::vector<QueryRecord> records{
      {"a", "", "ack"}, {"", "", "ack"}, {"", "", "response"}, {"", "", "ack"}, {"", "", "done"}};
  EXPECT_EQ(run_with_records(records, {"load"}).out,
            "Query 'load' dispatched\nAck from 'a'\nTotal Acks: 1\nTotal Responses: 0\n");
  EXPECT_EQ(run_with_records(records, {"-format=json", "load"}).out,
            "{\n  \"Acks\": [\n    \"a\"\n  ],\n  \"Responses\": {}\n}\n");
}

TEST(QueryCommand, FailsIfAgentDisconnects) {
  OneShotServer server(query_responses({{"a", "", "ack"}}), 1);
  EXPECT_EQ(run_command(query_command(), {"-rpc-addr=" + server.address(), "load"}).status, 1);
}

TEST(QueryCommand, StrictAndJsonReportLostConnection) {
  const auto lost = [](const std::vector<std::string>& flags) {
    OneShotServer server(query_responses({{"a", "", "ack"}}), 1);
    std::vector<std::string> arguments{"-rpc-addr=" + server.address()};
    arguments.insert(arguments.end(), flags.begin(), flags.end());
    arguments.push_back("load");
    return run_command(query_command(), arguments);
  };
  EXPECT_EQ(lost({}).out, "Query 'load' dispatched\nAck from 'a'\n");  // as in Serf
  const Outcome strict = lost({});
  EXPECT_EQ(strict.status, 1);
  EXPECT_TRUE(strict.err.starts_with("Lost connection to the agent: ")) << strict.err;
  const Outcome json = lost({"-format=json"});
  EXPECT_TRUE(json.err.starts_with("{\"error\":\"Lost connection to the agent: ")) << json.err;
}

TEST(QueryCommand, NameThatNoDirectoryConfirmsNeedsAnAck) {
  for (const std::string node : {"a", "b"}) {
    std::string bytes;
    append(bytes, ResponseHeader{.error = "", .sequence = 1});
    append(bytes, ResponseHeader{.error = "no directory", .sequence = 2});
    append(bytes, ResponseHeader{.error = "", .sequence = 3});
    for (const QueryRecord& record : {QueryRecord{"a", "", "ack"}, QueryRecord{"", "", "done"}}) {
      append(bytes, ResponseHeader{.error = "", .sequence = 3});
      append(bytes, record);
    }
    OneShotServer server(bytes, SIZE_MAX);
    const Outcome outcome = run_command(
        query_command(), {"-rpc-addr=" + server.address(), "-node=" + node, "-no-ack", "load"});
    EXPECT_EQ(outcome.out, "Query 'load' dispatched\nTotal Responses: 0\n");
    EXPECT_EQ(outcome.status, node == "b");
    EXPECT_EQ(outcome.err,
              node == "a" ? "" : "No ack from \"b\", which may not exist: no directory\n");
  }
}

TEST(QueryCommand, RejectsUnknownFormatBeforeSendingQuery) {
  OneShotServer server(query_responses({}), SIZE_MAX);
  const Outcome outcome =
      run_command(query_command(), {"-rpc-addr=" + server.address(), "-format=z", "load"}, true);
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out, "Invalid format: z\n");
}

TEST(QueryCommand, AddsCountedAcksToTheTotal) {
  const std::vector<QueryRecord> records{
      {"a", "", "ack"}, {"east-1", "999999", "counted-acks"}, {"", "", "done"}};
  const Outcome text = run_with_records(records, {"load"});
  EXPECT_EQ(text.status, 0);
  EXPECT_TRUE(text.out.ends_with("Total Acks: 1000000\nTotal Responses: 0\n")) << text.out;
  EXPECT_EQ(
      nlohmann::json::parse(run_with_records(records, {"-format=json", "load"}).out)["CountedAcks"],
      999999);
}

TEST(QueryCommand, PrintsTheOutputOfAHandler) {
  const AgentShell agent({"-event-handler=query=cat"});
  EXPECT_EQ(agent.out(query_command(), {"echo", "text", "-timeout=1m"}),
            "Query 'echo' dispatched\nAck from 'a'\nResponse from 'a': text\nTotal Acks: 1\nTotal "
            "Responses: 1\n");
}

}  // namespace
}  // namespace starling::agent::cli
