#include "lib/c/pending_events.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

namespace starling::test {
namespace {

starling_event pop_one(capi::PendingEvents& events) {
  starling_event event{};
  EXPECT_EQ(events.pop({&event, 1}), 1u);
  return event;
}

TEST(PendingEvents, FullQueueCountsDropsAndKeepsCompletionsAndTheNewestKeyring) {
  capi::PendingEvents events(1);
  events.enforce_limit();
  for (const char* round : {"first", "second"}) {
    for (const auto kind :
         {STARLING_USER_EVENT, STARLING_LOG, STARLING_KEYS_CHANGED, STARLING_COMPLETE}) {
      events.push({.fields = {.kind = kind}, .name = round});
    }
  }
  EXPECT_EQ(pop_one(events).kind, STARLING_USER_EVENT);
  const starling_event overflow = pop_one(events);
  EXPECT_EQ(overflow.kind, STARLING_OVERFLOW);
  EXPECT_EQ(overflow.count, 3u);
  EXPECT_STREQ(pop_one(events).name, "second");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(pop_one(events).kind, STARLING_COMPLETE);
  EXPECT_TRUE(events.empty());
  EXPECT_EQ(events.bytes(), 0u);
}

TEST(PendingEvents, OwnEventsOvertakeOnRequestAndCountInTheirTurn) {
  capi::PendingEvents events(1);
  events.separate_own("me");
  events.push_plain({"a", "peer"});
  events.push_plain({"1", "me"});
  events.push({.fields = {.kind = STARLING_USER_EVENT}, .name = "2", .sender = "me"});
  std::array<starling_event, 4> out{};
  ASSERT_EQ(events.pop_own_first(out), 1u);
  EXPECT_STREQ(out[0].name, "1");
  events.push_plain({"b", "peer"});
  events.push_plain({"3", "me"});
  ASSERT_EQ(events.pop_own_first(out), 1u);
  EXPECT_STREQ(out[0].name, "2");
  EXPECT_EQ(events.progress().passed, 0u);
  EXPECT_STREQ(pop_one(events).name, "a");
  ASSERT_EQ(events.pop_own_first(out), 2u);
  EXPECT_EQ(std::string(out[0].name) + out[1].name, "b3");
  EXPECT_TRUE(events.empty());
  EXPECT_EQ(events.bytes(), 0u);
  EXPECT_EQ(events.progress().passed, 5u);
}

TEST(PendingEvents, OwnEventDoesNotOvertakeTheOverflowOfEarlierOnes) {
  capi::PendingEvents events(1);
  events.separate_own("me");
  events.push_plain({"a", "peer"});
  events.push_plain({"b", "peer"});
  events.enforce_limit();
  for (const char* sender : {"peer", "me", "peer", "me", "peer"})
    events.push_plain({"lost", sender});
  EXPECT_STREQ(pop_one(events).name, "a");
  events.push_plain({"1", "me"});
  events.push_plain({"2", "me"});
  std::string read;
  for (starling_event event{}; events.pop_own_first({&event, 1}) == 1;)
    read += event.kind == STARLING_OVERFLOW ? std::string(event.count, '-') : event.name;
  EXPECT_EQ(read, "--1b---2");
  EXPECT_EQ(events.dropped(), 5u);
}

TEST(PendingEvents, OwnEventsThatHaveOvertakenTakeNoSpace) {
  capi::PendingEvents events(1);
  events.separate_own("me");
  events.push_plain({"job", "peer"});
  events.push_plain({"result", "me"});
  for (int i = 0; i < 1'000; ++i) events.push_plain({"result", "me"});
  starling_event event{};
  for (int i = 0; i < 1'000; ++i) events.pop_own_first({&event, 1});
  EXPECT_LT(events.bytes(), 200u);
}

TEST(PendingEvents, RandomOvertakingKeepsEachSendersOrderAndPassesNoUnreadEvent) {
  capi::PendingEvents events(1);
  events.separate_own("me");
  std::map<std::string, std::deque<std::uint64_t>> unread;
  std::mt19937 random(1);
  std::array<starling_event, 4> out{};
  for (int step = 0; step < 20'000; ++step) {
    const auto space = std::span(out).first(1 + random() % out.size());
    const bool was_empty = events.empty();
    const std::size_t count = random() % 2 == 0 ? events.pop(space) : events.pop_own_first(space);
    ASSERT_EQ(count == 0, was_empty);
    for (auto left = random() % 4; left > 0; --left) {  // must not invalidate `out`
      const std::string sender = random() % 2 == 0 ? "me" : "peer";
      const std::string name =
          std::to_string(unread[sender].emplace_back(events.progress().accepted));
      random() % 2 == 0
          ? events.push_plain({name, sender})
          : events.push({.fields = {.kind = STARLING_USER_EVENT}, .name = name, .sender = sender});
    }
    for (const starling_event& event : space.first(count)) {
      ASSERT_EQ(event.name, std::to_string(unread[event.sender].at(0)));
      unread[event.sender].pop_front();
    }
    for (const auto& [sender, numbers] : unread)
      ASSERT_TRUE(numbers.empty() || events.progress().passed <= numbers.front());
    ASSERT_EQ(events.empty(), unread["me"].empty() && unread["peer"].empty());
    ASSERT_EQ(events.empty(), events.bytes() == 0);
    ASSERT_EQ(events.empty(), events.progress().passed == events.progress().accepted);
  }
}

TEST(PendingEvents, BatchAboveTheLimitIsKeptForAnActiveReader) {
  capi::PendingEvents events(1);
  for (int i = 0; i < 3; ++i) events.push({.fields = {.kind = STARLING_USER_EVENT}});
  EXPECT_EQ(events.dropped(), 0u);
}

TEST(PendingEvents, NameWithANulDoesNotReadAsAShorterName) {
  capi::PendingEvents events(1);
  events.push({.name = std::string("a\0x", 3)});
  EXPECT_STREQ(pop_one(events).name, "a\x1ax");
}

TEST(PendingEvents, BurstKeepsItsOrderAndItsDataWhileFurtherEventsArrive) {
  capi::PendingEvents events(1);
  events.push_plain({.name = {"a\0x", 3}, .sender = "s", .payload = "first"});
  events.push({.fields = {.kind = STARLING_LOG}, .payload = "second"});
  events.push_success(7);
  std::array<starling_event, 4> burst;
  ASSERT_EQ(events.pop(burst), 3u);
  EXPECT_EQ(events.bytes(), 0u);
  for (int i = 0; i < 1'000; ++i) {
    events.push_plain({.payload = "later"});
    events.push({.payload = "later"});
  }
  EXPECT_STREQ(burst[0].name, "a\x1ax");
  EXPECT_STREQ(burst[0].sender, "s");
  EXPECT_STREQ(burst[0].payload, "first");
  EXPECT_STREQ(burst[1].payload, "second");
  EXPECT_EQ(burst[2].request_id, 7);
}

TEST(PendingEvents, FullQueueKeepsReadyAndSeparateReplies) {
  capi::PendingEvents pending(0);
  pending.separate_replies();
  pending.enforce_limit();
  pending.push({.fields = {.kind = STARLING_READY}});
  pending.push({.fields = {.kind = STARLING_QUERY_RESPONSE, .request_id = 1}});
  pending.push_success(1);
  EXPECT_EQ(pending.completions(), 1u);
  std::array<starling_event, 4> events;
  EXPECT_EQ(pending.replies()->pop(events), 3u);
  EXPECT_EQ(pending.pop(events), 1u);
  EXPECT_EQ(events[0].kind, STARLING_READY);
}

}  // namespace
}  // namespace starling::test
