#include "core/serf/event_buffer.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/base/rng.h"
#include "tests/core/serf/arena_memory.h"
#include "tests/support/alloc_counter.h"
#include "tests/support/vectors.h"

namespace starling {
namespace {

using EventVerdict = EventBuffer::Verdict;

struct SeenEvents {
  explicit SeenEvents(EventBufferLimits limits)
      : memory(EventBuffer::footprint(limits)), events(memory.arena(), limits, HashKey(1)) {}
  EventVerdict accept(std::uint64_t time, std::string_view name, std::string_view payload = "") {
    return events.accept(LamportTime{time}, name, as_bytes(payload));
  }
  // Returns "time:name/payload" for each event in slot order, and "-" for an empty slot.
  std::vector<std::string> dump() const {
    std::vector<std::string> lines;
    std::uint64_t time = 0;
    std::uint32_t announced = 0;
    for (std::uint32_t i = 0; i < events.slots(); ++i) {
      const bool used = events.visit_slot(
          i,
          [&](LamportTime slot_time, std::uint32_t count) {
            EXPECT_EQ(announced, 0u);
            time = to_number(slot_time);
            announced = count;
          },

          [&](const EventBuffer::Event& event) {
            --announced;
            lines.push_back(std::to_string(time) + ":" + std::string(event.name) + "/" +
                            std::string(as_text(event.payload)));
          });
      if (!used) lines.push_back("-");
    }
    EXPECT_EQ(announced, 0u);
    return lines;
  }
  test::ArenaMemory memory;
  EventBuffer events;
};

void replay(SeenEvents& buffer, const nlohmann::json& steps) {
  for (const auto& step : steps) {
    SCOPED_TRACE(step.dump());
    buffer.events.raise_minimum(LamportTime{step["min_time"].get<std::uint64_t>()});
    const std::string name = step["name"], payload = step["payload"];
    const EventVerdict verdict = buffer.accept(step["ltime"].get<std::uint64_t>(), name, payload);
    EXPECT_EQ(verdict == EventVerdict::fresh, step["accepted_and_rebroadcast"].get<bool>());
    EXPECT_EQ(to_number(buffer.events.time()), step["event_clock_after"].get<std::uint64_t>());
  }
}

TEST(EventBuffer, MatchesSerfRecording) {
  const auto vectors = test::load_vectors("serf.json");
  SeenEvents buffer({.slots = 8});
  replay(buffer, vectors["user_event_dedup_buffer8"]);
  SeenEvents with_minimum({.slots = 8});
  replay(with_minimum, vectors["user_event_min_time"]);
}

// Delivers the events up to time `last` and returns their times.
std::vector<std::uint64_t> deliver(SeenEvents& buffer, std::uint64_t last,
                                   std::size_t events_max = 100) {
  std::vector<std::uint64_t> times;
  buffer.events.deliver(LamportTime{last}, [&](const EventBuffer::Held& event) {
    if (times.size() == events_max) return false;
    EXPECT_EQ(event.coalesce, to_number(event.time) % 2 == 1);
    times.push_back(to_number(event.time));
    return true;
  });
  return times;
}

TEST(EventBuffer, DeliversEachEventOnceInTimeOrder) {
  SeenEvents buffer({.slots = 8});
  for (const std::uint64_t time : {9u, 6u, 7u, 4u}) {
    buffer.events.accept(LamportTime{time}, "a", {}, time % 2 == 1);
  }
  EXPECT_EQ(buffer.events.undelivered(), 4u);
  EXPECT_EQ(deliver(buffer, 6), (std::vector<std::uint64_t>{4, 6}));
  EXPECT_EQ(deliver(buffer, UINT64_MAX, 1), (std::vector<std::uint64_t>{7}));
  EXPECT_EQ(deliver(buffer, UINT64_MAX), (std::vector<std::uint64_t>{9}));
  EXPECT_EQ(buffer.events.undelivered(), 0u);
}

TEST(EventBuffer, PredictsWhenUndeliveredEventsWouldBeDropped) {
  SeenEvents buffer({.slots = 8, .storage_bytes = 16});
  EXPECT_FALSE(buffer.events.displaces(LamportTime{100}, 1)) << "no undelivered events";
  buffer.accept(4, "a", "0123456789");
  EXPECT_FALSE(buffer.events.displaces(LamportTime{11}, 5));
  EXPECT_TRUE(buffer.events.displaces(LamportTime{12}, 5)) << "reuses the slot";
  EXPECT_TRUE(buffer.events.displaces(LamportTime{5}, 6)) << "exceeds the storage";
  buffer.accept(12, "b");
  EXPECT_EQ(buffer.events.undelivered(), 1u) << "the one that was dropped does not count";
}

TEST(EventBuffer, DroppedEventsDoNotReturnWithAnotherEventOfTheirTime) {
  SeenEvents buffer({.slots = 8}), fresh({.slots = 8});
  buffer.accept(4, "old");
  buffer.events.raise_minimum(LamportTime{5});
  buffer.events.drop_all();
  for (const char* name : {"new", "old"}) {
    EXPECT_EQ(buffer.accept(4, name), EventVerdict::fresh);
    fresh.accept(4, name);
  }
  EXPECT_EQ(buffer.dump(), fresh.dump());
}

TEST(EventBuffer, ReturnsReasonForEachRejection) {
  SeenEvents buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(20, "a", "p"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(20, "a", "p"), EventVerdict::duplicate);
  EXPECT_EQ(buffer.accept(12, "a", "p"), EventVerdict::too_old);
  buffer.events.raise_minimum(LamportTime{20});
  buffer.events.raise_minimum(LamportTime{3});
  EXPECT_EQ(buffer.accept(19, "a", "p"), EventVerdict::before_minimum);
  EXPECT_EQ(to_number(buffer.events.minimum()), 20u);
}

TEST(EventBuffer, NameAndPayloadAreComparedSeparately) {
  SeenEvents buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(1, "ab", "c"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(1, "a", "bc"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(1, "abc", ""), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(1, "", "abc"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(1, "", ""), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(1, "", ""), EventVerdict::duplicate);
  EXPECT_EQ(buffer.accept(1, "a", "bc"), EventVerdict::duplicate);
  EXPECT_EQ(buffer.events.events(), 5u);
}

TEST(EventBuffer, VisitsSlotsInPositionOrder) {
  SeenEvents buffer({.slots = 4});
  buffer.accept(2, "b");
  buffer.accept(5, "e", "1");
  buffer.accept(5, "e", "2");
  EXPECT_EQ(buffer.dump(), (std::vector<std::string>{"-", "5:e/1", "5:e/2", "2:b/", "-"}));
  buffer.accept(6, "f");  // replaces time 2
  EXPECT_EQ(buffer.dump(), (std::vector<std::string>{"-", "5:e/1", "5:e/2", "6:f/", "-"}));
  EXPECT_EQ(buffer.events.events(), 3u);
}

TEST(EventBuffer, FullStorageEvictsLowestTimesPermanently) {
  SeenEvents buffer({.slots = 64, .events_max = 1000, .storage_bytes = 1000});
  const std::string payload(90, 'x');
  for (std::uint64_t time = 1; time <= 30; ++time) {
    ASSERT_EQ(buffer.accept(time, "n", payload), EventVerdict::fresh);
  }
  EXPECT_GT(buffer.events.evicted_slots(), 0u);
  EXPECT_LE(buffer.events.events(), 10u);
  // A push/pull replays all events, and none may be accepted twice.
  for (std::uint64_t time = 1; time <= 30; ++time) {
    EXPECT_NE(buffer.accept(time, "n", payload), EventVerdict::fresh) << time;
  }
  EXPECT_EQ(buffer.accept(30, "n", payload), EventVerdict::duplicate);
  EXPECT_EQ(buffer.accept(1, "n", payload), EventVerdict::too_old);
}

// Periodic events repeat their name and payload, and an untrusted sender can do so thousands of
// times.
TEST(EventBuffer, SameContentAtManyTimesDoesNotClusterInIndex) {
  SeenEvents buffer({.slots = 512, .events_max = 8192, .storage_bytes = 1 << 20});
  for (std::uint64_t time = 1; time <= 8000; ++time) {
    ASSERT_EQ(buffer.accept(time, "tick", "same"), EventVerdict::fresh);
  }
  const std::string payload = "same";
  std::uint32_t longest = 0;
  for (std::uint64_t time = 7500; time <= 8010; ++time) {
    longest = std::max(longest,
                       buffer.events.events_read(LamportTime{time}, {"tick", as_bytes(payload)}));
  }
  EXPECT_LT(longest, 200u) << "of 8000";
}

TEST(EventBuffer, NeverEvictsEventsOfTheSameTime) {
  SeenEvents buffer({.slots = 8, .events_max = 100, .storage_bytes = 100});
  EXPECT_EQ(buffer.accept(5, "a", std::string(49, 'x')), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(5, "b", std::string(49, 'x')), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(5, "c", "1"), EventVerdict::no_space);
  EXPECT_EQ(buffer.accept(4, "c", "1"), EventVerdict::no_space);
  EXPECT_EQ(buffer.events.compactions(), 0u);
  EXPECT_EQ(buffer.accept(5, "a", std::string(49, 'x')), EventVerdict::duplicate);
  EXPECT_EQ(buffer.accept(6, "big", std::string(200, 'x')), EventVerdict::no_space);
  EXPECT_EQ(buffer.accept(6, "c", "1"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(5, "a", std::string(49, 'x')), EventVerdict::too_old);
}

TEST(EventBuffer, EvictsWhenEventLimitIsReached) {
  SeenEvents buffer({.slots = 16, .events_max = 8, .storage_bytes = 1000});
  for (std::uint64_t time = 1; time <= 40; ++time) {
    ASSERT_EQ(buffer.accept(time, "n"), EventVerdict::fresh);
    ASSERT_LE(buffer.events.events(), 8u);
  }
}

TEST(EventBuffer, IgnoresImplausibleTime) {
  SeenEvents buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(5, "a"), EventVerdict::fresh);
  EXPECT_EQ(buffer.accept(UINT64_MAX, "a"), EventVerdict::implausible);
  buffer.events.raise_minimum(LamportTime{UINT64_MAX});
  buffer.events.witness_clock(LamportTime{UINT64_MAX});
  EXPECT_EQ(to_number(buffer.events.time()), 6u);
  EXPECT_EQ(buffer.accept(6, "a"), EventVerdict::fresh);
}

// Compares with an unbounded map. No event is accepted twice, and every stored event was accepted.
// Within the ring's time range, only eviction causes rejections.
TEST(EventBuffer, RandomEventsMatchMapModel) {
  constexpr std::uint64_t slots = 32;
  SeenEvents buffer({.slots = slots, .events_max = 128, .storage_bytes = 3000});
  Rng rng(5);
  std::map<std::uint64_t, std::set<std::string>> seen;
  std::uint64_t newest = 0, fresh = 0, refused = 0;
  for (int step = 0; step < 50000; ++step) {
    const std::uint64_t time = rng.below(std::uint64_t{40}) + static_cast<std::uint64_t>(step) / 50;
    const std::string name(1 + rng.below(3u), static_cast<char>('a' + rng.below(4u)));
    const std::string payload(rng.below(60u), static_cast<char>('p' + rng.below(2u)));
    const EventVerdict verdict = buffer.accept(time, name, payload);
    newest = std::max(newest, time + 1);
    const bool in_ring = newest <= slots || time >= newest - slots;
    if (verdict == EventVerdict::fresh) {
      ++fresh;
      ASSERT_TRUE(in_ring);
      ASSERT_TRUE(seen[time].insert(name + "/" + payload).second) << "twice, step " << step;
    } else if (verdict == EventVerdict::duplicate) {
      ASSERT_TRUE(seen[time].contains(name + "/" + payload));
    } else if (in_ring) {
      ++refused;
    }
    if (step % 500 == 0) {
      for (const std::string& line : buffer.dump()) {
        if (line == "-") continue;
        const std::size_t colon = line.find(':');
        ASSERT_TRUE(seen[std::stoull(line.substr(0, colon))].contains(line.substr(colon + 1)));
      }
    }
  }
  EXPECT_GT(fresh, 5000u);
  EXPECT_GT(refused, 0u);
  EXPECT_GT(buffer.events.compactions(), 50u);
}

// Pings carry the digest, so it is updated incrementally through insertions and evictions.
TEST(EventBuffer, DigestDependsOnlyOnStoredEvents) {
  SeenEvents buffer({.slots = 32, .events_max = 128, .storage_bytes = 3000});
  EXPECT_EQ(buffer.events.digest(), 0u);
  Rng rng(6);
  for (std::uint64_t step = 0; step < 5000; ++step) {
    const std::string payload(rng.below(400u), static_cast<char>('p' + rng.below(9u)));
    buffer.accept(rng.below(std::uint64_t{40}) + step / 50, "n", payload);
    if (step % 100 != 0) continue;
    std::map<std::uint64_t, std::vector<std::string>> held;
    for (const std::string& line : buffer.dump()) {
      if (line == "-") continue;
      held[std::stoull(line)].push_back(line.substr(line.find('/') + 1));
    }
    SeenEvents same({.slots = 32, .events_max = 1000, .storage_bytes = 1 << 20});
    for (const auto& [time, payloads] : held) {
      for (const std::string& each : payloads) same.accept(time, "n", each);
    }
    ASSERT_EQ(same.events.digest(), buffer.events.digest()) << step;
  }
  EXPECT_GT(buffer.events.evicted_slots(), 0u);
}

TEST(EventBuffer, AllocatesNothingAfterConstruction) {
  SeenEvents buffer({.slots = 16, .events_max = 64, .storage_bytes = 2000});
  const std::string payload(50, 'x');
  const test::AllocationCounter allocations;
  for (std::uint64_t time = 1; time < 1000; ++time) buffer.accept(time / 3, "name", payload);
  EXPECT_EQ(allocations.count(), 0u);
}

TEST(EventBuffer, ReportsMissingTimes) {
  SeenEvents buffer({.slots = 8, .events_max = 64, .storage_bytes = 1024});
  const auto misses = [&](std::uint64_t from, std::uint64_t to) {
    return buffer.events.misses(LamportTime{from}, LamportTime{to});
  };
  EXPECT_FALSE(misses(1, 100)) << "the buffer is empty";
  buffer.accept(1, "a");
  buffer.accept(3, "a");
  EXPECT_TRUE(misses(1, 4));
  EXPECT_TRUE(misses(2, 3));
  EXPECT_FALSE(misses(1, 2));
  EXPECT_FALSE(misses(3, 100)) << "future times are not missing";
  buffer.accept(2, "a");
  EXPECT_FALSE(misses(1, 100));
  buffer.accept(13, "a");  // the ring now starts at time 6
  EXPECT_FALSE(misses(1, 6));
  EXPECT_TRUE(misses(1, 7));
  buffer.events.raise_minimum(LamportTime{13});
  EXPECT_FALSE(misses(1, 100));
}

// Scripts typically send names that count up along with the time.
TEST(EventBuffer, IdsOfShortNamesDiffer) {
  std::set<EventId> ids;
  for (std::uint64_t time = 1; time <= 2'000; ++time) {
    const std::string name = "e" + std::to_string(time % 100);
    ids.insert(EventBuffer::id_of(LamportTime{time}, {name, {}}));
    ids.insert(EventBuffer::id_of(LamportTime{time}, {name, as_bytes("x")}));
  }
  EXPECT_EQ(ids.size(), 4'000u);
}

// A push/pull carries events without their parts.
TEST(EventBuffer, HoldsProvisionalEventsUntilReplacedOrConfirmed) {
  SeenEvents buffer({.slots = 8});
  const auto take = [&](std::uint64_t time, bool provisional, std::string_view parts = "") {
    return buffer.events.accept(LamportTime{time}, "a", {},
                                {.parts = as_bytes(parts), .provisional = provisional});
  };
  const EventId second = EventBuffer::id_of(LamportTime{2}, {"a", {}});
  EXPECT_EQ(take(1, false), EventBuffer::Verdict::fresh);
  const std::uint32_t before = buffer.events.digest();
  for (const std::uint64_t time : {2, 3, 4}) {
    EXPECT_EQ(take(time, true), EventBuffer::Verdict::fresh);
    EXPECT_EQ(take(time, true), EventBuffer::Verdict::duplicate);
  }
  EXPECT_EQ(buffer.events.digest(), before) << "peers must see these events as missing";
  EXPECT_FALSE(buffer.events.find(second));

  std::vector<std::pair<std::uint64_t, std::string>> delivered;
  const auto deliver_all = [&] {
    delivered.clear();
    buffer.events.deliver(LamportTime{UINT64_MAX}, [&](const EventBuffer::Held& event) {
      delivered.emplace_back(to_number(event.time), as_text(event.parts));
      return true;
    });
    return delivered;
  };
  using Delivered = std::vector<std::pair<std::uint64_t, std::string>>;
  EXPECT_EQ(deliver_all(), (Delivered{{1, ""}}));
  EXPECT_EQ(take(3, false, "parts"), EventBuffer::Verdict::fresh);
  EXPECT_EQ(take(3, false, "parts"), EventBuffer::Verdict::duplicate);
  EXPECT_EQ(deliver_all(), (Delivered{{3, "parts"}}));
  EXPECT_NE(buffer.events.digest(), before);
  EXPECT_EQ(take(2, false), EventBuffer::Verdict::fresh) << "a copy without parts replaces it too";
  EXPECT_EQ(deliver_all(), (Delivered{{2, ""}}));
  buffer.events.confirm_provisional();
  EXPECT_EQ(deliver_all(), Delivered{});
  EXPECT_TRUE(buffer.events.select_provisional());
  buffer.events.confirm_provisional();
  EXPECT_EQ(deliver_all(), (Delivered{{4, ""}}));
  EXPECT_EQ(buffer.events.undelivered(), 0u);
  EXPECT_EQ(buffer.events.events(), 4u);
  // Replaced records do not leak.
  for (std::uint64_t time = 5; time < 40; ++time) {
    EXPECT_EQ(take(time, true), EventBuffer::Verdict::fresh);
    EXPECT_EQ(take(time, false, "parts"), EventBuffer::Verdict::fresh);
  }
  EXPECT_EQ(buffer.events.events(), 8u);
}

TEST(EventBuffer, LaterEventUsesFullIdOnShortIdCollision) {
  const auto id_of = [](int number) {
    return EventBuffer::id_of(LamportTime{1u + number % 2u}, {std::to_string(number), {}});
  };
  // Even numbers are sent at time 1, odd ones at time 2.
  std::map<EventId, int> even_ids;
  for (int number = 0; number < 100'000; number += 2) even_ids[short_id(id_of(number))] = number;
  int later = 1;
  while (!even_ids.contains(short_id(id_of(later)))) later += 2;
  const int first = even_ids[short_id(id_of(later))];

  SeenEvents buffer({.slots = 4, .events_max = 16, .storage_bytes = 1'024});
  EventBuffer& events = buffer.events;
  buffer.accept(1, std::to_string(first));
  EXPECT_FALSE(events.find(id_of(later)));
  buffer.accept(2, std::to_string(later));
  EXPECT_EQ(events.shortest(id_of(first)), short_id(id_of(first)));
  EXPECT_EQ(events.shortest(id_of(later)), id_of(later));
  EXPECT_EQ(events.find(short_id(id_of(later))).value().id, id_of(first));
  EXPECT_EQ(events.find(id_of(later)).value().id, id_of(later));
  buffer.accept(5, "takes the slot of the first");
  EXPECT_FALSE(events.find(id_of(first)));
  EXPECT_EQ(events.find(events.shortest(id_of(later))).value().id, id_of(later));
}

}  // namespace
}  // namespace starling
