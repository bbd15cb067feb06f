#include "agent/api/access/auth_throttle.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

const IpAddress guesser = IpAddress::v4(192, 0, 2, 1), other = IpAddress::v4(192, 0, 2, 2);

IpAddress v6(std::uint8_t network, std::uint8_t host) {
  std::array<std::byte, 16> raw{std::byte{0x20}, std::byte{0x01}};
  raw[7] = std::byte{network};
  raw[15] = std::byte{host};
  return IpAddress(raw);
}

// A distinct IPv4 address for each number.
IpAddress numbered_address(std::size_t number) {
  return IpAddress::v4(10, static_cast<std::uint8_t>(number >> 16),
                       static_cast<std::uint8_t>(number >> 8), static_cast<std::uint8_t>(number));
}

TEST(AuthThrottle, DelayDoublesUpToMaximum) {
  AuthThrottle guesses;
  Instant now{};
  std::vector<Duration> waits;
  for (int i = 0; i < 10; ++i) {
    waits.push_back(guesses.record_attempt(guesser, now));
    now += waits.back();
  }
  EXPECT_EQ(waits,
            (std::vector<Duration>{0ms, 100ms, 200ms, 400ms, 800ms, 1600ms, 3200ms, 4s, 4s, 4s}));
  EXPECT_EQ(guesses.record_attempt(other, now), 0ms) << "another source is not delayed";
}

TEST(AuthThrottle, CorrectTokenNeitherAddsNorClearsFailures) {
  AuthThrottle guesses;
  for (int i = 0; i < 1000; ++i) {
    EXPECT_EQ(guesses.record_attempt(guesser, Instant{}), 0ms);
    guesses.right(guesser);
  }
  EXPECT_EQ(guesses.sources(), 0u);
  for (int i = 0; i < 3; ++i) guesses.record_attempt(guesser, Instant{});
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{}), 400ms) << "delayed like a wrong token";
  guesses.right(guesser);
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{}), 400ms) << "the three failures still count";
}

// Otherwise a thousand parallel connections would get a thousand undelayed attempts.
TEST(AuthThrottle, PendingAttemptsCountAsFailures) {
  AuthThrottle guesses;
  Duration sum{};
  for (int i = 0; i < 64; ++i) sum += guesses.record_attempt(guesser, Instant{});
  EXPECT_GT(sum, 56 * AuthThrottle::longest_wait);
}

TEST(AuthThrottle, FailuresExpireOneAtATime) {
  AuthThrottle guesses;
  for (int i = 0; i < 4; ++i) guesses.record_attempt(guesser, Instant{});
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{} + 25s), 200ms)
      << "two of four failures have expired";
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{} + 35s), 200ms)
      << "one more of three has expired";
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{} + 24h), 0ms);
}

TEST(AuthThrottle, DelayRespectsConfiguredMaximum) {
  AuthThrottle guesses(1s);
  Duration longest{};
  for (int i = 0; i < 20; ++i)
    longest = std::max(longest, guesses.record_attempt(guesser, Instant{}));
  EXPECT_EQ(longest, 1s);
}

// One machine can have 2^64 IPv6 addresses, and an IPv4 address may be IPv4-mapped.
TEST(AuthThrottle, GroupsAddressesOfOneMachine) {
  AuthThrottle guesses;
  EXPECT_EQ(guesses.record_attempt(v6(1, 1), Instant{}), 0ms);
  EXPECT_EQ(guesses.record_attempt(v6(1, 2), Instant{}), 100ms);
  EXPECT_EQ(guesses.record_attempt(v6(2, 1), Instant{}), 0ms);
  std::array<std::byte, 16> mapped{};
  mapped[10] = mapped[11] = std::byte{0xff};
  std::ranges::copy(guesser.bytes(), mapped.begin() + 12);
  EXPECT_EQ(guesses.record_attempt(guesser, Instant{}), 0ms);
  EXPECT_EQ(guesses.record_attempt(IpAddress(mapped), Instant{}), 100ms);
  EXPECT_EQ(guesses.record_attempt(IpAddress::v4(127, 0, 0, 1), Instant{}), 0ms);
  EXPECT_EQ(guesses.record_attempt(IpAddress::v4(127, 9, 9, 9), Instant{}), 100ms);
}

TEST(AuthThrottle, SourceTableIsBounded) {
  AuthThrottle guesses;
  Instant now{};
  guesses.record_attempt(guesser, now);
  for (std::size_t i = 0; i < 2 * AuthThrottle::sources_max; ++i) {
    now += 1ms;
    guesses.record_attempt(numbered_address(i), now);
    EXPECT_EQ(guesses.record_attempt(other, now) == 0ms, i == 0)
        << "an active source is not evicted";
  }
  EXPECT_EQ(guesses.sources(), AuthThrottle::sources_max);
  EXPECT_EQ(guesses.record_attempt(guesser, now), 0ms)
      << "the least recently seen source is evicted";
  guesses.record_attempt(numbered_address(1'000'000), now + 10min);
  EXPECT_EQ(guesses.sources(), 1u) << "all other sources have expired";
}

}  // namespace
}  // namespace starling::agent
