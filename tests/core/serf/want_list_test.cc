#include "core/serf/want_list.h"

#include <gtest/gtest.h>

#include "tests/core/serf/arena_memory.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr Instant start{};
const WantList::Announcer one{{IpAddress::v4(10, 0, 0, 1), 7946}, SyncCookie{1}};
const WantList::Announcer other{{IpAddress::v4(10, 0, 0, 2), 7946}, SyncCookie{2}};

struct WantRequest {
  WantList::Announcer announcer;
  std::vector<EventId> ids;
};
WantRequest take_request(WantList& list, Instant now) {
  std::array<EventId, 3> ids;
  WantRequest requested;
  const std::size_t count = list.take_due(now, now + 50ms, requested.announcer, ids);
  requested.ids.assign(ids.begin(), ids.begin() + static_cast<std::ptrdiff_t>(count));
  return requested;
}

TEST(WantList, GroupsRequestsByAnnouncer) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  list.add(EventId{1}, one, start);
  list.add(EventId{2}, other, start);
  list.add(EventId{3}, one, start);
  const WantRequest first = take_request(list, start);
  EXPECT_EQ(first.announcer, one);
  EXPECT_EQ(first.ids, (std::vector{EventId{1}, EventId{3}}));
  EXPECT_EQ(take_request(list, start).announcer, other);
  EXPECT_TRUE(take_request(list, start).ids.empty());
  EXPECT_EQ(list.next_due(), start + 50ms);
}

TEST(WantList, RetriesImmediatelyWithCorrectedCookie) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  list.add(EventId{1}, one, start);
  EXPECT_EQ(take_request(list, start).ids.size(), 1u);
  list.add(EventId{1}, other, start);
  EXPECT_TRUE(take_request(list, start).ids.empty()) << "the first announcer may still respond";
  WantList::Announcer corrected = other;
  corrected.cookie = SyncCookie{3};
  list.add(EventId{1}, corrected, start);
  EXPECT_EQ(take_request(list, start).announcer, corrected);
}

TEST(WantList, KeepsNoDuplicatesWhenFull) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  for (int round = 0; round < 3; ++round) {
    for (std::uint64_t id = 1; id <= WantList::events_max; ++id) {
      list.add(EventId{id}, one, start);
    }
  }
  for (std::uint64_t id = 1; id <= WantList::events_max; ++id) list.forget(EventId{id});
  EXPECT_EQ(list.size(), 0u);
}

TEST(WantList, BacksOffAndGivesUp) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  list.add(EventId{1}, one, start);
  std::vector<Duration> requested;
  for (Instant now = start; now < start + 10s; now += 50ms) {
    if (!take_request(list, now).ids.empty()) requested.push_back(now - start);
  }
  EXPECT_EQ(requested,
            (std::vector<Duration>{0ms, 50ms, 100ms, 150ms, 200ms, 300ms, 500ms, 900ms}));
  EXPECT_EQ(list.size(), 0u);
  EXPECT_EQ(list.next_due(), Instant::max());
}

TEST(WantList, NewAnnouncerResetsBackoff) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  list.add(EventId{1}, one, start);
  Instant now = start;
  for (std::size_t requested = 0; requested < WantList::requests_max; now += 50ms) {
    requested += take_request(list, now).ids.size();
  }
  EXPECT_TRUE(take_request(list, now).ids.empty());
  list.add(EventId{1}, other, now);
  EXPECT_EQ(take_request(list, now).announcer, other);
}

TEST(WantList, KeepsEntryUntilAnnouncedVersionArrives) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  list.add(EventId{1}, one, start, 2);
  list.add(EventId{1}, one, start, 5);
  list.add(EventId{1}, one, start, 3);
  EXPECT_FALSE(list.forget(EventId{1}, 4));
  EXPECT_TRUE(list.forget(EventId{1}, 5));
}

TEST(WantList, OverwritesOldestWhenFull) {
  ArenaMemory memory(WantList::footprint());
  WantList list(memory.arena());
  for (std::uint64_t id = 0; id < 2 * WantList::events_max; ++id) {
    list.add(EventId{id}, one, start);
  }
  EXPECT_EQ(list.size(), WantList::events_max);
  EXPECT_FALSE(list.forget(EventId{0})) << "the oldest entries were overwritten";
  EXPECT_TRUE(list.forget(EventId{WantList::events_max}));
  EXPECT_FALSE(list.forget(EventId{WantList::events_max}));
  EXPECT_EQ(list.size(), WantList::events_max - 1);
}

}  // namespace
}  // namespace starling::test
