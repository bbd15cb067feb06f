#include "core/serf/want_list.h"

#include <gtest/gtest.h>

#include "tests/core/serf/arena_memory.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr Instant start{};
const WantList::Announcer one{{IpAddress::v4(10, 0, 0, 1), 7946}, SyncCookie{1}};
const WantList::Announcer other{{IpAddress::v4(10, 0, 0, 2), 7946}, SyncCookie{2}};

struct Asked {
  WantList::Announcer announcer;
  std::vector<EventId> ids;
};
Asked ask(WantList& wanted, Instant now) {
  std::array<EventId, 3> ids;
  Asked asked;
  const std::size_t count = wanted.take_due(now, now + 50ms, asked.announcer, ids);
  asked.ids.assign(ids.begin(), ids.begin() + static_cast<std::ptrdiff_t>(count));
  return asked;
}

TEST(WantList, AreAskedForByTeller) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  wanted.hear(EventId{1}, one, start);
  wanted.hear(EventId{2}, other, start);
  wanted.hear(EventId{3}, one, start);
  const Asked first = ask(wanted, start);
  EXPECT_EQ(first.announcer, one);
  EXPECT_EQ(first.ids, (std::vector{EventId{1}, EventId{3}}));
  EXPECT_EQ(ask(wanted, start).announcer, other);
  EXPECT_TRUE(ask(wanted, start).ids.empty());
  EXPECT_EQ(wanted.next_due(), start + 50ms);
}

TEST(WantList, AreAskedForAtOnceWithARightCookie) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  wanted.hear(EventId{1}, one, start);
  EXPECT_EQ(ask(wanted, start).ids.size(), 1u);
  wanted.hear(EventId{1}, other, start);
  EXPECT_TRUE(ask(wanted, start).ids.empty()) << "the first may still answer";
  WantList::Announcer corrected = other;
  corrected.cookie = SyncCookie{3};
  wanted.hear(EventId{1}, corrected, start);
  EXPECT_EQ(ask(wanted, start).announcer, corrected);
}

TEST(WantList, AreEachThereOnceThoughThereAreTooMany) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  for (int round = 0; round < 3; ++round) {
    for (std::uint64_t id = 1; id <= WantList::events_max; ++id) {
      wanted.hear(EventId{id}, one, start);
    }
  }
  for (std::uint64_t id = 1; id <= WantList::events_max; ++id) wanted.forget(EventId{id});
  EXPECT_EQ(wanted.size(), 0u);
}

TEST(WantList, AreGivenUpAfterSomeQuestions) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  wanted.hear(EventId{1}, one, start);
  std::vector<Duration> asked;
  for (Instant now = start; now < start + 10s; now += 50ms) {
    if (!ask(wanted, now).ids.empty()) asked.push_back(now - start);
  }
  EXPECT_EQ(asked, (std::vector<Duration>{0ms, 50ms, 100ms, 150ms, 200ms, 300ms, 500ms, 900ms}));
  EXPECT_EQ(wanted.size(), 0u);
  EXPECT_EQ(wanted.next_due(), Instant::max());
}

TEST(WantList, AreAskedForAtOnceWhenSomebodyElseSaysThemLate) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  wanted.hear(EventId{1}, one, start);
  Instant now = start;
  for (std::size_t asked = 0; asked < WantList::asks_max; now += 50ms) {
    asked += ask(wanted, now).ids.size();
  }
  EXPECT_TRUE(ask(wanted, now).ids.empty());
  wanted.hear(EventId{1}, other, now);
  EXPECT_EQ(ask(wanted, now).announcer, other);
}

// An event that only a list has shown is one that gossip has missed.
TEST(WantList, RememberHowTheyWereHeardOf) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  for (const std::uint64_t id : {1, 2}) {
    wanted.hear(EventId{id}, one, start, EventSource::repaired);
  }
  wanted.hear(EventId{3}, one, start);
  wanted.hear(EventId{2}, other, start);
  wanted.hear(EventId{3}, other, start, EventSource::repaired);
  EXPECT_EQ(wanted.forget(EventId{1}), EventSource::repaired);
  EXPECT_EQ(wanted.forget(EventId{2}), EventSource::asked);
  EXPECT_EQ(wanted.forget(EventId{3}), EventSource::asked);
  EXPECT_EQ(wanted.forget(EventId{3}), std::nullopt);
}

TEST(WantList, StayWantedUntilTheVersionComes) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  wanted.hear(EventId{1}, one, start, EventSource::asked, 2);
  wanted.hear(EventId{1}, one, start, EventSource::asked, 5);
  wanted.hear(EventId{1}, one, start, EventSource::asked, 3);
  EXPECT_FALSE(wanted.forget(EventId{1}, 4));
  EXPECT_TRUE(wanted.forget(EventId{1}, 5));
}

TEST(WantList, AreNoMoreThanTheirBound) {
  ArenaMemory memory(WantList::footprint());
  WantList wanted(memory.arena());
  for (std::uint64_t id = 0; id < 2 * WantList::events_max; ++id) {
    wanted.hear(EventId{id}, one, start);
  }
  EXPECT_EQ(wanted.size(), WantList::events_max);
  EXPECT_FALSE(wanted.forget(EventId{0})) << "the first have given way";
  EXPECT_TRUE(wanted.forget(EventId{WantList::events_max}));
  EXPECT_FALSE(wanted.forget(EventId{WantList::events_max}));
  EXPECT_EQ(wanted.size(), WantList::events_max - 1);
}

}  // namespace
}  // namespace starling::test
