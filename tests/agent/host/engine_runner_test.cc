#include "agent/host/engine_runner.h"

#include <algorithm>
#include <thread>

#include <netinet/in.h>
#include <sys/socket.h>

#include "io/file.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

TEST(EngineRunner, ReportsLocalMemberAndStats) {
  EngineFixture f("a");
  EXPECT_TRUE(f.run_until([&] { return !f.joined.empty(); }));
  EXPECT_EQ(f.joined, std::vector<std::string>{"a"});
  std::optional<std::uint32_t> members;
  f.engine->commands().request_stats(
      [&](const starling::Stats* stats) { members = stats->members; });
  EXPECT_TRUE(f.run_until([&] { return members.has_value(); }));
  EXPECT_EQ(members, 1U);
}

TEST(EngineRunner, EveryCommandCompletesWhenRingIsFull) {
  EngineFixture f("a");
  constexpr int count = 3000;  // 600 bytes each: more than the command ring holds
  int completed = 0;
  const std::string payload(600, 'x');
  const commands::UserEvent event{.name = "e", .payload = as_bytes(payload)};
  for (int i = 0; i < count; ++i) {
    f.engine->commands().send(event, [&](const events::Done& answer) {
      EXPECT_EQ(answer.result, CommandResult::ok);
      ++completed;
    });
  }
  EXPECT_TRUE(f.run_until([&] { return completed == count; })) << completed;
}

// The shard has stopped, so the ring fills. Its rest is too small for the queued command.
TEST(EngineRunner, BestEffortCommandIsDroppedOnlyIfTheRingIsFull) {
  EngineFixture f("a");
  f.engine->stop();
  const std::string name(60'000, 'x');
  for (int i = 0; i < 20; ++i) f.engine->commands().send(commands::Explain{.name = name}, {});
  f.engine->commands().send_best_effort(commands::DirectMessage{.content = as_bytes("x")});
  EXPECT_EQ(f.engine->commands().best_effort_dropped(), 0U);
  f.engine->commands().send_best_effort(commands::Explain{.name = name});
  EXPECT_EQ(f.engine->commands().best_effort_dropped(), 1U);
}

// A client can send a megabyte in one field, which exceeds the ring's maximum record size.
TEST(EngineRunner, CommandLargerThanRingCompletes) {
  EngineFixture f("a");
  const std::string endless(1'000'000, 'x');
  const Bytes payload = as_bytes(endless);
  constexpr CommandResult too_large = CommandResult::too_large;
  // Coordinate and Explain succeed with an empty result, because no member has that name.
  const std::vector<std::pair<commands::Any, CommandResult>> expected{
      {commands::ForceLeave{.name = endless}, too_large},
      {commands::Coordinate{.name = endless}, CommandResult::ok},
      {commands::Explain{.name = endless}, CommandResult::ok},
      {commands::UserEvent{.name = endless, .payload = payload}, too_large},
      {commands::Query{.name = endless, .payload = payload}, too_large},
      {commands::SetMeta{.name = {}, .meta = payload}, too_large}};
  std::size_t completions = 0;
  for (const auto& [command, result] : expected) {
    f.engine->commands().send(command, [&completions, &result](const events::Done& answer) {
      EXPECT_EQ(answer.result, result) << completions;
      ++completions;
    });
  }
  EXPECT_TRUE(f.run_until([&] { return completions == expected.size(); })) << completions;
}

TEST(EngineRunner, StartFailsWithInvalidOptions) {
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  MembersMirror members;
  EngineOptions options;  // no name
  const auto runner = EngineRunner::start(options, {}, {loop, log, members});
  ASSERT_FALSE(runner);
  EXPECT_FALSE(runner.error().empty());
}

// A member with a different label closes the stream without a response, as may an unrelated server.
TEST(EngineRunnerJoin, ClosedStreamIsReportedAsEof) {
  EngineFixture f("a");
  Member& member = f.engine->member();
  EngineOptions options;
  options.bind_port_or_zero = 1;
  Joiner joiner(member.context(), member.join_monitor(), options);
  const io::File listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t bytes = sizeof address;
  ASSERT_EQ(::bind(listener.descriptor(), reinterpret_cast<sockaddr*>(&address), bytes), 0);
  ASSERT_EQ(::listen(listener.descriptor(), 1), 0);
  ::getsockname(listener.descriptor(), reinterpret_cast<sockaddr*>(&address), &bytes);
  std::thread peer([&] {
    const io::File stream(::accept(listener.descriptor(), nullptr, nullptr));
    // Read everything first: closing with unread data would send a reset.
    std::array<char, 4096> buffer{};
    while (::recv(stream.descriptor(), buffer.data(), buffer.size(), 0) == std::ssize(buffer)) {
    }
  });
  std::optional<std::string> join_result;
  joiner.join({"127.0.0.1:" + std::to_string(ntohs(address.sin_port))}, false,
              [&](std::size_t, const std::string& error) { join_result = error; });
  EXPECT_TRUE(f.run_until([&] { return join_result.has_value(); }));
  peer.join();
  EXPECT_EQ(join_result, "1 error occurred:\n\t* Failed to join 127.0.0.1: EOF\n\n");
  EXPECT_TRUE(std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
    return line.text.find("has a different cluster label") != std::string::npos;
  }));
}

TEST(EngineRunnerJoin, ListsAllFailuresAndDelaysNoOtherJoin) {
  EngineFixture f("a");
  Member& member = f.engine->member();
  EngineOptions options;
  options.bind_port_or_zero = 1;
  Joiner joiner(member.context(), member.join_monitor(), options);
  std::vector<std::string> ends;
  const auto record = [&](std::size_t count, const std::string& error) {
    ends.push_back(std::to_string(count) + " " + error);
  };
  joiner.join({"127.0.0.1", "127.0.0.1:99999"}, false, record);
  joiner.join({}, false, record);
  EXPECT_TRUE(f.run_until([&] { return ends.size() == 2; }));
  ASSERT_EQ(ends.size(), 2U);
  EXPECT_EQ(ends[1],
            "0 2 errors occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: "
            "connection refused\n\t* Failed to resolve 127.0.0.1:99999: address 99999: invalid "
            "port\n\n");
  EXPECT_EQ(ends[0], "0 ");
}

}  // namespace
}  // namespace starling::agent
