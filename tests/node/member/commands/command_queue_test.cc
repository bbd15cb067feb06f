#include "node/member/commands/command_queue.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

TEST(CommandQueue, CommandAboveTheRingSizeFailsAndBlocksNoOther) {
  MemberFixture f("a");
  CommandQueue& queue = f.member().commands();
  std::map<std::size_t, CommandResult> results;
  for (const std::size_t bytes : {40'000U, 30'000U, 30'001U, 30'002U}) {
    const std::string name(bytes, 'x');
    queue.send(commands::Explain{.name = name},
               [&, bytes](const events::Done& done) { results[bytes] = done.result; });
  }
  EXPECT_TRUE(results.empty());
  ASSERT_TRUE(f.run_until([&] { return queue.pending() == 0; }));
  EXPECT_EQ(results.at(40'000), CommandResult::too_large);
  EXPECT_EQ(results.at(30'002), CommandResult::ok);
}

TEST(CommandQueue, PayloadThatTheEngineAcceptsIsNotTruncated) {
  MemberFixture f("a",
                  [](EngineOptions& options) { options.capacity.command_ring_bytes = 1U << 20; });
  const std::string payload(100'000, 'x');
  std::size_t delivered = 0;
  f.event_hook = [&](const Event& event) {
    if (const auto* user = event.as<events::User>()) delivered = user->payload.size();
  };
  f.member().commands().send(commands::UserEvent{.name = "e", .payload = as_bytes(payload)}, {});
  f.run_for(1s);
  EXPECT_EQ(delivered, payload.size());
}

}  // namespace
}  // namespace starling::member
