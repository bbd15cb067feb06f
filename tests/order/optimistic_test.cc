#include "order/optimistic.h"

#include <gtest/gtest.h>

#include <memory>
#include <queue>
#include <set>

#include "core/base/rng.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

constexpr Hlc clock_now{1'800'000'000'000'000};

// Several members and the messages in flight between them.
class OptimisticMembers {
 public:
  struct Member final : DirectSender, OptimisticDelivery::Delegate {
    Member(OptimisticMembers& all, std::string called, const OptimisticDelivery::Options& options)
        : world(all),
          name(std::move(called)),
          optimistic(with_name(options), *this, *this, all.now) {}
    OptimisticDelivery::Options with_name(OptimisticDelivery::Options options) const {
      options.self = name;
      return options;
    }

    void send(std::string_view, Bytes) override { ADD_FAILURE(); }
    void reply(const ReplyTo&, Bytes) override { ADD_FAILURE(); }
    void send_to_random_peer(Bytes message) override {
      world.wire.emplace(world.rng.below(world.members.size()),
                         std::vector<std::byte>(message.begin(), message.end()));
    }
    bool is_delivered(std::string_view, std::string_view, Hlc hlc) override {
      return delivered.contains(hlc);
    }
    void on_tentative(const OptimisticDelivery::Event& event) override {
      reported.push_back("tentative " + std::string(event.name));
    }
    void on_void(const OptimisticDelivery::Event& event) override {
      reported.push_back("void " + std::string(event.name));
    }

    OptimisticMembers& world;
    std::string name;
    OptimisticDelivery optimistic;
    std::set<Hlc> delivered;
    std::vector<std::string> reported;
  };

  explicit OptimisticMembers(std::size_t count, const OptimisticDelivery::Options& options = {}) {
    for (std::size_t i = 0; i < count; ++i) {
      members.push_back(std::make_unique<Member>(*this, "n" + std::to_string(i), options));
    }
  }
  Member& operator[](std::size_t number) { return *members[number]; }

  void deliver() {
    for (; !wire.empty(); wire.pop()) {
      ++messages;
      const auto& [to, message] = wire.front();
      const auto read = decode_order_message(message);
      ASSERT_TRUE(read.has_value());
      members[to]->optimistic.take(now, clock_now, std::get<OptimisticMessage>(*read), message);
    }
  }
  std::size_t reported(const std::string& what) const {
    return static_cast<std::size_t>(std::ranges::count_if(members, [&](const auto& member) {
      return std::ranges::count(member->reported, what) == 1;
    }));
  }

  Instant now{1h};
  Rng rng{7};
  std::vector<std::unique_ptr<Member>> members;
  std::queue<std::pair<std::size_t, std::vector<std::byte>>> wire;
  std::size_t messages = 0;
};

SubmittedEvent event_of(std::uint64_t number, std::string_view name) {
  return {.hlc = Hlc{to_number(clock_now) + number}, .name = name, .payload = as_bytes(name)};
}

TEST(OptimisticDelivery, ReachesNearlyAllMembersOnce) {
  OptimisticMembers all(500);
  all[0].optimistic.publish(all.now, "bill", event_of(1, "charge"));
  all.deliver();
  EXPECT_GT(all.reported("tentative charge"), 480u);
  EXPECT_LE(all.messages, 4u * 500);
}

TEST(OptimisticDelivery, WithdrawnEventBecomesVoid) {
  OptimisticMembers all(50);
  all[0].optimistic.publish(all.now, "bill", event_of(1, "charge"));
  all.deliver();
  const std::size_t shown = all.reported("tentative charge");
  all[0].optimistic.withdraw(all.now, "bill", event_of(1, "").hlc);
  all[0].optimistic.withdraw(all.now, "bill", event_of(1, "").hlc);
  all.deliver();
  EXPECT_GT(all.reported("void charge"), shown - 5);
  EXPECT_EQ(all.members[0]->reported,
            (std::vector<std::string>{"tentative charge", "void charge"}));
}

// The sequencer preserves each sender's order, so a skipped event is never sequenced.
TEST(OptimisticDelivery, LaterEventOfSameSenderVoidsIt) {
  OptimisticMembers all(1);
  for (const std::uint64_t number : {1, 2, 3}) {
    all[0].optimistic.publish(all.now, "bill", event_of(number, std::to_string(number)));
  }
  all[0].optimistic.publish(all.now, "web", event_of(1, "other topic"));
  EXPECT_TRUE(all[0].optimistic.settle("bill", "n0", event_of(2, "").hlc));
  EXPECT_EQ(all[0].reported.back(), "void 1");
  EXPECT_FALSE(all[0].optimistic.settle("bill", "n0", event_of(2, "").hlc));
  EXPECT_FALSE(all[0].optimistic.settle("bill", "n9", event_of(3, "").hlc));
  // An unsequenced event implies nothing about the others.
  EXPECT_FALSE(all[0].optimistic.settle("bill", "n0", event_of(9, "").hlc, false));
  EXPECT_EQ(all[0].reported.size(), 5u);
}

TEST(OptimisticDelivery, TimeoutVoidsEventAndFreesMemory) {
  OptimisticMembers all(1);
  all[0].optimistic.publish(all.now, "bill", event_of(1, "lost"));
  all[0].optimistic.publish(all.now, "bill", event_of(2, "kept"));
  EXPECT_EQ(all[0].optimistic.next_due(), all.now + 1min);
  all[0].optimistic.poll(all.now + 59s);
  EXPECT_TRUE(all[0].optimistic.settle("web", "n0", Hlc{1}) == false);
  EXPECT_EQ(all[0].reported.size(), 2u);
  all[0].optimistic.poll(all.now + 1min);
  EXPECT_EQ(all[0].reported.size(), 4u);
  EXPECT_EQ(all[0].optimistic.bytes(), 0u);
  EXPECT_EQ(all[0].optimistic.next_due(), Instant::max());
}

TEST(OptimisticDelivery, IgnoresDeliveredOldAndFutureEvents) {
  OptimisticMembers all(1);
  const auto take = [&](Hlc hlc) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    begin_optimistic({.topic = "bill", .sender = "n5"}, out);
    ASSERT_TRUE(put(SubmittedEvent{.hlc = hlc, .name = "x"}, out));
    const auto read = decode_order_message(out.written());
    all[0].optimistic.take(all.now, clock_now, std::get<OptimisticMessage>(*read), out.written());
  };
  all[0].delivered.insert(clock_now);
  take(clock_now);
  take(Hlc{to_number(clock_now) - 61'000'000});
  take(Hlc{to_number(clock_now) + 11'000'000});
  take(Hlc{UINT64_MAX});
  EXPECT_TRUE(all[0].reported.empty());
  EXPECT_TRUE(all.wire.empty());
  take(Hlc{to_number(clock_now) - 59'000'000});
  take(Hlc{to_number(clock_now) - 59'000'000});
  EXPECT_EQ(all[0].reported.size(), 1u);
  EXPECT_EQ(all.wire.size(), 4u);
}

TEST(OptimisticDelivery, FloodUsesBoundedMemoryAndBandwidth) {
  OptimisticMembers all(2, {.bytes_max = 100'000, .bytes_per_second = 5'000});
  for (std::uint64_t i = 0; i < 1'000; ++i)
    all[0].optimistic.publish(all.now, "bill", event_of(i, "x"));
  EXPECT_GT(all[0].optimistic.bytes(), 90'000u);
  EXPECT_LE(all[0].optimistic.bytes(), 100'000u);
  EXPECT_LE(all.wire.size(), 5'000 / 20) << "unlimited, each of 380 events would take 8 messages";
  all[0].optimistic.poll(all.now + 1min);
  EXPECT_EQ(all[0].optimistic.bytes(), 0u);
}

}  // namespace
}  // namespace starling::order
