#include "node/member/commands/event_queue.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

void default_capacity(EngineOptions& options) {
  options.capacity = {};
  options.capacity.members_max = 64;
}

// Submits `left` events as fast as the queue accepts them.
struct EagerSender : EventSender, std::enable_shared_from_this<EagerSender> {
  EagerSender(CommandQueue& queue, std::size_t events, std::size_t payload_bytes)
      : commands(queue), left(events), payload(payload_bytes, 'x') {}
  void on_done(const Error& error, std::string_view) override { results.push_back(error.text); }
  void on_space() override {
    ++turns;
    while (left > 0 && commands.user_events().submit({.name = "e", .payload = as_bytes(payload)},
                                                     shared_from_this())) {
      --left;
    }
    commands.flush();
  }

  CommandQueue& commands;
  std::size_t left, turns = 0;
  std::string payload;
  std::vector<std::string> results;
};

TEST(EventQueue, SendersTakeTurnsWhileTheRingIsFull) {
  MemberFixture f("a", default_capacity);
  const auto flood = std::make_shared<EagerSender>(f.member().commands(), 100'000, 100);
  const auto single = std::make_shared<EagerSender>(f.member().commands(), 1, 60'000);
  f.world.pause_logs(f.node, true);  // the engine then stops taking events
  flood->on_space();
  single->on_space();
  ASSERT_EQ(single->left, 1U);
  f.world.pause_logs(f.node, false);
  ASSERT_TRUE(f.run_until([&] { return single->left == 0; }));
  EXPECT_GT(flood->left, 0U);
  ASSERT_TRUE(f.run_until([&] { return flood->results.size() == 100'000; }));
  EXPECT_EQ(std::ranges::count(flood->results, ""), 100'000);
  EXPECT_EQ(single->results, std::vector<std::string>{""});
}

TEST(EventQueue, LargePayloadOutlivesItsSenderAndIsBounded) {
  MemberFixture f("a", default_capacity);
  std::vector<std::size_t> delivered;
  f.event_hook = [&](const Event& event) {
    if (const auto* user = event.as<events::User>()) {
      delivered.push_back(
          static_cast<std::size_t>(std::ranges::count(as_text(user->payload), 'x')));
    }
  };
  const auto sender = std::make_shared<EagerSender>(f.member().commands(), 2, 16U << 20);
  sender->on_space();
  EXPECT_EQ(sender->left, 1U);
  sender->payload.assign(17U << 20, 'y');
  ASSERT_TRUE(f.run_until([&] { return sender->results.size() == 2 && !delivered.empty(); }));
  EXPECT_EQ(sender->results[0], "");
  EXPECT_NE(sender->results[1], "");
  EXPECT_EQ(delivered, std::vector<std::size_t>{16U << 20});
}

TEST(EventQueue, PermitsForLargeRequestsAreBounded) {
  MemberFixture f("a", default_capacity);
  EventQueue& queue = f.member().user_events();
  const auto sender = std::make_shared<EagerSender>(f.member().commands(), 0, 0);
  std::vector<std::shared_ptr<void>> permits;
  while (auto permit = queue.permit_large_request(sender)) permits.push_back(std::move(permit));
  EXPECT_EQ(permits.size(), EventQueue::large_requests_max);
  permits.pop_back();
  queue.resume();
  EXPECT_EQ(sender->turns, 1U);
  EXPECT_TRUE(queue.permit_large_request(sender));
}

TEST(EventQueue, PayloadAboveHalfOfASmallRingIsAccepted) {
  MemberFixture f("a");
  const auto sender = std::make_shared<EagerSender>(f.member().commands(), 1, 60'000);
  sender->on_space();
  ASSERT_TRUE(f.run_until([&] { return !sender->results.empty(); }));
  EXPECT_EQ(sender->results[0], "");
}

}  // namespace
}  // namespace starling::member
