#include "lib/c/pending_events.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

TEST(PendingEvents, FullQueueCountsDropsAndKeepsCompletionsAndTheNewestKeyring) {
  capi::PendingEvents events(1);
  events.enforce_limit();
  for (const char* round : {"first", "second"}) {
    for (const auto kind :
         {STARLING_USER_EVENT, STARLING_LOG, STARLING_KEYS_CHANGED, STARLING_COMPLETE}) {
      events.push({.fields = {.kind = kind}, .name = round});
    }
  }
  EXPECT_EQ(events.pop().kind, STARLING_USER_EVENT);
  const starling_event overflow = events.pop();
  EXPECT_EQ(overflow.kind, STARLING_OVERFLOW);
  EXPECT_EQ(overflow.count, 3u);
  EXPECT_STREQ(events.pop().name, "second");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(events.pop().kind, STARLING_COMPLETE);
  EXPECT_TRUE(events.empty());
  EXPECT_EQ(events.bytes(), 0u);
}

TEST(PendingEvents, BatchAboveTheLimitIsKeptForAnActiveReader) {
  capi::PendingEvents events(1);
  for (int i = 0; i < 3; ++i) events.push({.fields = {.kind = STARLING_USER_EVENT}});
  EXPECT_EQ(events.dropped(), 0u);
}

TEST(PendingEvents, NameWithANulDoesNotReadAsAShorterName) {
  capi::PendingEvents events(1);
  events.push({.name = std::string("a\0x", 3)});
  EXPECT_STREQ(events.pop().name, "a\x1ax");
}

}  // namespace
}  // namespace starling::test
