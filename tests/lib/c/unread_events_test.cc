#include "lib/c/unread_events.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

TEST(UnreadEvents, UserEventsAndLossesAreRestoredUnlessTheFileIsDamaged) {
  capi::PendingEvents before(1), after(1);
  before.push_plain({.name = "n", .sender = "s", .payload = {"a\0b", 3}, .coalesce = true});
  before.push({.fields = {.kind = STARLING_ORDERED_EVENT}});
  before.on_ordered_read = [](const starling_event&) { ADD_FAILURE(); };
  before.push({.fields = {.kind = STARLING_USER_EVENT, .order = STARLING_ORDER_TOTAL},
               .id = "1-2",
               .pairs = {{"signer", "ops"}}});
  before.push({.fields = {.kind = STARLING_USER_EVENT_GAP, .count = 7}});
  before.enforce_limit();
  before.push_plain({});
  const std::string content = capi::save_unread(before);
  for (std::size_t at = 0; at < content.size(); ++at) {
    std::string flipped = content;
    flipped[at] ^= 1;
    EXPECT_FALSE(capi::restore_unread(flipped, after)) << at;
    EXPECT_FALSE(capi::restore_unread(content.substr(0, at), after)) << at;
  }
  ASSERT_TRUE(capi::restore_unread(content, after));
  std::array<starling_event, 5> events;
  ASSERT_EQ(after.pop(events), 4u);
  EXPECT_EQ(events[0].payload_bytes, 3u);
  EXPECT_EQ(events[0].flags, STARLING_EVENT_COALESCE);
  EXPECT_STREQ(events[1].id, "1-2");
  EXPECT_STREQ(events[1].pairs->value, "ops");
  EXPECT_EQ(events[2].count, 7u);
  EXPECT_EQ(events[3].kind, STARLING_OVERFLOW);
}

TEST(UnreadEvents, OwnEventsDoNotOvertakeTheirRestoredOverflow) {
  capi::PendingEvents before(1), after(1);
  before.separate_own("me");
  after.separate_own("me");
  before.push_plain({.sender = "peer"});
  before.enforce_limit();
  before.push_plain({.sender = "me"});
  ASSERT_TRUE(capi::restore_unread(capi::save_unread(before), after));
  for (int i = 0; i < 2; ++i) after.push_plain({.sender = "me"});
  starling_event event{};
  ASSERT_EQ(after.pop_own_first({&event, 1}), 1u);
  EXPECT_EQ(event.kind, STARLING_OVERFLOW);
}

}  // namespace
}  // namespace starling::test
