#include "agent/cluster/engine_runner.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

TEST(EngineRunner, ReportsLocalMemberAndStats) {
  EngineFixture f("a");
  EXPECT_TRUE(f.run_until([&] { return !f.joined.empty(); }));
  EXPECT_EQ(f.joined, std::vector<std::string>{"a"});
  std::optional<std::uint32_t> members;
  f.engine->request_stats([&](const starling::Stats* stats) { members = stats->members; });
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
    f.engine->send(event, [&](const events::Done& answer) {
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
  for (int i = 0; i < 20; ++i) f.engine->send(commands::Explain{.name = name}, {});
  f.engine->send_best_effort(commands::DirectMessage{.content = as_bytes("x")});
  EXPECT_EQ(f.engine->best_effort_dropped(), 0U);
  f.engine->send_best_effort(commands::Explain{.name = name});
  EXPECT_EQ(f.engine->best_effort_dropped(), 1U);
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
    f.engine->send(command, [&completions, &result](const events::Done& answer) {
      EXPECT_EQ(answer.result, result) << completions;
      ++completions;
    });
  }
  EXPECT_TRUE(f.run_until([&] { return completions == expected.size(); })) << completions;
}

TEST(EngineRunner, StartFailsWithInvalidOptions) {
  EventLoop loop;
  EngineOptions options;  // no name
  const auto runner = EngineRunner::start(options, {}, loop, [](const Event&) {});
  ASSERT_FALSE(runner);
  EXPECT_FALSE(runner.error().empty());
}

}  // namespace
}  // namespace starling::agent
