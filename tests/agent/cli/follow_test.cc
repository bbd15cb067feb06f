#include <future>

#include "agent/api/rpc/server.h"
#include "tests/agent/cli/replay.h"
#include "tests/agent/service_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::cli {
namespace {

// Runs the command against an agent that sends progress, two events and a gap, then exits.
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
  append(answers, ProgressRecord{"1-0"});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, OrderedEventRecord{.topic = "web",
                                     .order = "fifo",
                                     .sender = "a",
                                     .id = "16",
                                     .time = 3,
                                     .name = "deploy",
                                     .payload = "v\x1b[1m"});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers,
         GapRecord{.topic = "web", .order = "total", .after = "1-0", .id = "1-3", .missed = 3});
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, OrderedEventRecord{.topic = "web",
                                     .order = "time",
                                     .sender = "b",
                                     .id = "19",
                                     .name = "x",
                                     .payload = "\xff",
                                     .late = true});
  OneShotServer server(answers, requests.size());
  more.insert(more.begin(), "-rpc-addr=" + server.address());
  if (!topic.empty()) more.push_back(topic);
  return run_command(follow_command(), more);
}

TEST(FollowCommand, PrintsOneLinePerEvent) {
  const Outcome outcome = followed("web");
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out + outcome.err,
            "16  a  deploy  v\\x1b[1m\n"
            "gap: events after 1-0 up to 1-3 are lost (at most 3)\n"
            "19  b  x  \\xff  (late)\n"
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
  for (const auto& [event, id] : {std::pair("tentative", "5"), {"tentative", "6"}, {"void", "6"}}) {
    append(answers, ResponseHeader{.error = "", .sequence = 2});
    append(answers, OptimisticEventRecord{.event = event,
                                          .topic = "bill",
                                          .sender = "a",
                                          .id = id,
                                          .name = "charge",
                                          .payload = "42"});
  }
  append(answers, ResponseHeader{.error = "", .sequence = 2});
  append(answers, OrderedEventRecord{.topic = "bill",
                                     .order = "total",
                                     .sender = "a",
                                     .id = "1-9",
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
            "confirmed  1-9  a  charge  42  (was 5)\n");
}

TEST(FollowCommand, PrintsJson) {
  const std::string out = followed("web", {"-format=json"}).out;
  EXPECT_TRUE(out.starts_with(R"({"event":"ordered","id":"16",)")) << out;
  EXPECT_TRUE(out.contains(R"({"after":"1-0","event":"gap","id":"1-3","missed":3,)")) << out;
  EXPECT_TRUE(out.contains(R"("payload_base64":"/w==")")) << out;
  EXPECT_EQ(out.find(R"("payload":)"), out.rfind(R"("payload":)")) << out;
  EXPECT_TRUE(
      followed("web", {"-format=json", "-progress"}).out.starts_with(R"({"cursor":"1-0",)"));
}

TEST(FollowCommand, ExitsAfterCountLines) {
  const Outcome outcome = followed("web", {"-count=1"});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out, "16  a  deploy  v\\x1b[1m\n");
}

TEST(FollowCommand, NamedConsumerResumesAfterItsLastLineUntilItIsDeleted) {
  const test::TemporaryDirectory directory;
  BackendFixture f("a", [&](Config& config) {
    config.sequencer = "all";
    config.journal = directory.path();
  });
  const auto server = RpcServer::listen("127.0.0.1:0", f.loop, f.service, {}).value();
  const auto run = [&](const Command& command, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(),
                     "-rpc-addr=127.0.0.1:" + std::to_string(server->bound().port));
    auto result = std::async(std::launch::async, [&] { return run_command(command, arguments); });
    EXPECT_TRUE(
        f.run_until([&] { return result.wait_for(Duration()) == std::future_status::ready; }));
    const Outcome outcome = result.get();
    EXPECT_EQ(outcome.status, 0) << outcome.out << outcome.err;
    return outcome.out;
  };
  const auto publish = [&](const std::string& name) {
    return run(event_command(), {"-order=total", "-timeout=1m", "-id=" + name, name});
  };
  for (const char* name : {"one", "two", "three"})
    EXPECT_FALSE(publish(name).contains("duplicate"));
  EXPECT_TRUE(publish("two").ends_with("-2 (duplicate)\n"));
  const auto next = [&] {
    return run(follow_command(), {"-consumer=c", "-after=oldest", "-count=1"});
  };
  EXPECT_TRUE(next().ends_with("one\n"));
  EXPECT_TRUE(next().ends_with("two\n"));
  EXPECT_TRUE(run(topics_command(), {"-format=json"}).contains(R"(-2","lag":1})"));
  EXPECT_TRUE(
      run(topics_command(), {"-format=json", "-delete-consumer=c"}).contains(R"("consumers":[])"));
  EXPECT_TRUE(next().ends_with("one\n"));
}

TEST(FollowCommand, RejectsInvalidArguments) {
  EXPECT_TRUE(run_command(follow_command(), {"-after=x"}).err.starts_with("-after: "));
  EXPECT_TRUE(run_command(follow_command(), {"a", "b"}).err.starts_with("At most one topic can"));
}

}  // namespace
}  // namespace starling::agent::cli
