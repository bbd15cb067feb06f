#include "wire/sync.h"

#include <gtest/gtest.h>

#include "tests/support/field_table.h"

namespace starling {
namespace {

using namespace std::string_literals;

const std::string sync_head = "\0\0\0\x09\0\0\x01\x02"s;

TEST(SyncMessage, HasItsFieldsInDeclaredOrder) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(SyncMessage{SyncCookie{9}, 0x102, PageResponse{5, as_bytes("rows")}}, out);
  EXPECT_EQ(as_text(out.written()), "S" + sync_head + "\x03\0\0\0\0\0\0\0\x05rows"s);
  EXPECT_EQ(out.size(), SyncMessage::page_header_bytes + 4);
  const auto page =
      std::get<PageResponse>(read_message<SyncMessage>(out.written().subspan(1)).value().body);
  EXPECT_EQ(page.next, 5U);
  EXPECT_EQ(as_text(page.entries), "rows");
}

TEST(SyncMessage, ErrorNamesTheField) {
  const auto error = [](const std::string& body) {
    const auto message = read_message<SyncMessage>(as_bytes(sync_head + body));
    return message ? std::pair(""s, WireFault{})
                   : std::pair(std::string(message.error().field), message.error().fault);
  };
  using enum WireFault;
  EXPECT_EQ(error(""), std::pair("kind"s, truncated));
  EXPECT_EQ(error("\x06"), std::pair("kind"s, unsupported));
  EXPECT_EQ(error("\x04!"), std::pair("kind"s, malformed));
  EXPECT_EQ(error(std::string(9, '\0') + "\x10"), std::pair("depth"s, out_of_range));
  EXPECT_EQ(error(std::string(17 + 13, '\x02')), std::pair("known"s, truncated));
  EXPECT_EQ(error(std::string(17 + 33 * 12, '\x02')), std::pair("known"s, too_large));
}

TEST(SyncMessage, IsSpecified) {
  EXPECT_EQ(test::missing_field_table<SyncMessage>(), "");
  EXPECT_EQ(test::missing_field_table<DigestSummary>(), "");
}

}  // namespace
}  // namespace starling
