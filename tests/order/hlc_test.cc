#include "order/hlc.h"

#include <set>

#include <gtest/gtest.h>

namespace starling::order {
namespace {

constexpr Hlc now{1'700'000'000'000'000};
constexpr Hlc after(Hlc hlc, std::int64_t us) {
  return Hlc{to_number(hlc) + static_cast<std::uint64_t>(us)};
}

TEST(HybridClock, FollowsWallClockAndAlwaysAdvances) {
  HybridClock clock;
  EXPECT_EQ(clock.next(now), now);
  EXPECT_EQ(clock.next(now), after(now, 1));
  EXPECT_EQ(clock.next(after(now, -3'600'000'000)), after(now, 2)) << "set back by an hour";
  EXPECT_EQ(clock.next(after(now, 50)), after(now, 50));
}

TEST(HybridClock, ExceedsDeliveredTimestamps) {
  HybridClock clock(7);
  clock.witness(after(now, 1'000), now);
  EXPECT_EQ(clock.next(now), after(now, 1'008));
  clock.witness(after(now, 500), now);
  EXPECT_EQ(clock.next(now), after(now, 1'009));
}

TEST(HybridClock, IgnoresTimestampsFarAhead) {
  HybridClock clock;
  clock.witness(after(now, 3'600'000'000), now);
  EXPECT_EQ(clock.next(now), now);
}

TEST(Chains, ArePerSenderRunOrPerTopic) {
  const Stamp stamp{.topic = "web", .sender = "a", .hlc = Hlc{9}, .first = Hlc{5}};
  const auto changed = [&](auto change) {
    Stamp other = stamp;
    change(other);
    return chain_of(other) != chain_of(stamp);
  };
  EXPECT_FALSE(changed([](Stamp& other) { other.hlc = Hlc{12}; }));
  EXPECT_TRUE(changed([](Stamp& other) { other.first = Hlc{6}; }));
  EXPECT_TRUE(changed([](Stamp& other) { other.sender = "b"; }));
  EXPECT_TRUE(changed([](Stamp& other) { other.topic = "db"; }));
  EXPECT_TRUE(changed([](Stamp& other) { other.order = Order::causal; }));
  Stamp total = stamp;
  total.order = Order::total;
  Stamp of_another = total;
  of_another.sender = "b";
  of_another.first = Hlc{1};
  EXPECT_EQ(chain_of(total), chain_of(of_another));
}

TEST(Chains, ShortNamesDoNotCollide) {
  std::set<ChainId> chains;
  for (const std::string_view sender : {"db1", "db2", "db3"}) {
    for (std::uint64_t first = 1; first <= 1'000; ++first) {
      chains.insert(chain_of({.topic = "t", .sender = sender, .first = Hlc{first}}));
    }
  }
  EXPECT_EQ(chains.size(), 3'000u);
}

}  // namespace
}  // namespace starling::order
