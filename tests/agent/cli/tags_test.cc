#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(TagsCommand, MatchesSerfRecording) {
  const nlohmann::json exchange = rpc_exchange("cli:tags");
  const Outcome outcome = replay(exchange, tags_command());
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out, exchange["stdout"].get<std::string>());
  // Serf encodes the tags in random order, so compare the decoded value of the last request.
  const std::string last = from_hex(exchange["request"].back()["hex"]);
  ASSERT_GE(outcome.sent.size(), last.size());
  const std::string actual = outcome.sent.substr(outcome.sent.size() - last.size());
  EXPECT_EQ(nlohmann::json::from_msgpack(actual), nlohmann::json::from_msgpack(last));
}

TEST(TagsCommand, MemberFlagUpdatesHostedMember) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  std::string expected;
  append(expected, RequestHeader{.command = "handshake", .sequence = 1});
  append(expected, HandshakeRequest{.version = 1});
  append(expected, RequestHeader{.command = "member-tags", .sequence = 2});
  append(expected, MemberTagsRequest{.member = "gw", .tags = {{"a", "1"}}, .delete_tags = {"b"}});
  OneShotServer server(responses, expected.size());
  const Outcome outcome = run_command(tags_command(), {"-member", "gw", "-set", "a=1", "-delete",
                                                       "b", "-rpc-addr=" + server.address()});
  EXPECT_EQ(outcome.out, "Successfully updated gw tags\n");
  EXPECT_EQ(server.received(), expected);
}

TEST(TagsCommand, RejectsMissingOrInvalidTags) {
  EXPECT_TRUE(run_command(tags_command(), {}).err.contains("Usage: starling tags"));
  EXPECT_EQ(run_command(tags_command(), {"-set", "foo"}).err, "Error: Invalid tag: 'foo'\n");
}

}  // namespace
}  // namespace starling::agent::cli
