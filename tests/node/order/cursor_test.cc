#include "node/order/cursor.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

TEST(CursorText, RoundTripsWithEveryKindOfGroup) {
  const Cursor cursor{
      {GroupId::all, {7, 1}}, {GroupId{0xa, 0xb}, {UINT64_MAX, 0}}, {GroupId::local, {3, 4}}};
  EXPECT_EQ(to_text(cursor),
            "7-1,18446744073709551615-0@000000000000000a000000000000000b,3-4@local");
  EXPECT_EQ(parse_cursor(to_text(cursor)), cursor);
  EXPECT_EQ(to_text(Cursor()), "0-0");
}

TEST(CursorText, MalformedTextIsRejected) {
  for (const char* text : {"", "17", "1-", "-1", "1-2x", "1-2@", "1-2@xyz", "1-2,", "1-2,3-4",
                           "18446744073709551616-0", "1-2@100000000"}) {
    EXPECT_FALSE(parse_cursor(text)) << text;
  }
}

TEST(CursorText, OnlyTheListAllHasTheDefaultGroup) {
  EXPECT_EQ(group_of("all"), GroupId::all);
  EXPECT_EQ(to_text(Cursor{{group_of("a"), {}}}), "0-0@ca978112ca1bbdcafac231b39a23dc4d");
  EXPECT_NE(group_of("a"), group_of("a,b"));
}

}  // namespace
}  // namespace starling::order
