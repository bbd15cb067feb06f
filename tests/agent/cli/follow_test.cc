#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

// Runs the command against an agent that sends two events and a gap, then exits.
Outcome followed(const std::string& topic, std::vector<std::string> more = {}) {
  std::string answers, requests;
  append(requests, RequestHeader{.command = "handshake", .sequence = 1});
  append(requests, HandshakeRequest{.version = 1});
  append(requests, RequestHeader{.command = "follow", .sequence = 2});
  append(requests, FollowRequest{.topic = topic});
  for (const std::uint64_t sequence : {1, 2}) {
    append(answers, ResponseHeader{.error = "", .sequence = sequence});
  }
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, OrderedEventRecord{.topic = "web",
                                     .order = "fifo",
                                     .sender = "a",
                                     .id = 16,
                                     .time = 3,
                                     .name = "deploy",
                                     .payload = "v\x1b[1m"});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers,
         GapRecord{.topic = "web", .order = "fifo", .sender = "a", .after = 16, .before = 19});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers,
         OrderedEventRecord{
             .topic = "web", .order = "time", .sender = "b", .id = 19, .name = "x", .late = true});
  OneShotServer server(answers, requests.size());
  more.insert(more.begin(), "-rpc-addr=" + server.address());
  if (!topic.empty()) more.push_back(topic);
  return run_command(follow_command(), more);
}

TEST(FollowCommand, PrintsOneLinePerEvent) {
  const Outcome outcome = followed("web");
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out,
            "16  a  deploy  v\\x1b[1m\n"
            "gap: events of a after 16 and before 19 are lost\n"
            "19  b  x  (late)\n"
            "the agent has exited or crashed\n");
  EXPECT_TRUE(followed("").out.starts_with("web  16  a  deploy"));
}

TEST(FollowCommand, OptimisticShowsTentativeVoidAndConfirmed) {
  std::string answers, requests;
  append(requests, RequestHeader{.command = "handshake", .sequence = 1});
  append(requests, HandshakeRequest{.version = 1});
  append(requests, RequestHeader{.command = "follow", .sequence = 2});
  append(requests, FollowRequest{.topic = "bill", .optimistic = true});
  append(answers, ResponseHeader{.error = "", .sequence = 1});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  for (const auto& [event, id] : {std::pair("tentative", 5), {"tentative", 6}, {"void", 6}}) {
    append(answers, ResponseHeader{.error = "", .sequence = 2});
    append(answers, OptimisticEventRecord{.event = event,
                                          .topic = "bill",
                                          .sender = "a",
                                          .id = static_cast<std::uint64_t>(id),
                                          .name = "charge",
                                          .payload = "42"});
  }
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, OrderedEventRecord{.topic = "bill",
                                     .order = "total",
                                     .sender = "a",
                                     .id = 9,
                                     .tentative_id = 5,
                                     .name = "charge",
                                     .payload = "42"});
  OneShotServer server(answers, requests.size());
  const std::vector<std::string> arguments{"-rpc-addr=" + server.address(), "-optimistic",
                                           "-count=4", "bill"};
  EXPECT_EQ(run_command(follow_command(), arguments).out,
            "tentative  5  a  charge  42\n"
            "tentative  6  a  charge  42\n"
            "void  6  a  charge  42\n"
            "confirmed  9  a  charge  42  (was 5)\n");
}

TEST(FollowCommand, PrintsJson) {
  const std::string out = followed("web", {"-format=json"}).out;
  EXPECT_TRUE(out.starts_with("{\"event\":\"ordered\",\"id\":16,")) << out;
  EXPECT_NE(out.find("\n{\"after\":16,\"before\":19,\"event\":\"gap\","), std::string::npos) << out;
}

TEST(FollowCommand, ExitsAfterCountLines) {
  const Outcome outcome = followed("web", {"-count=1"});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out, "16  a  deploy  v\\x1b[1m\n");
}

TEST(FollowCommand, RejectsInvalidArguments) {
  EXPECT_EQ(run_command(follow_command(), {"-after=x"}).out, "-after must be a numeric event id\n");
  EXPECT_TRUE(run_command(follow_command(), {"a", "b"}).out.starts_with("At most one topic can"));
}

}  // namespace
}  // namespace starling::agent::cli
