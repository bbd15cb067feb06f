#include "wire/meta_trailer.h"

#include <gtest/gtest.h>

#include <string>

namespace starling {
namespace {

using namespace std::string_literals;

std::string tags_in_meta(Bytes meta) {
  std::string text;
  EXPECT_TRUE(
      for_each_tag(meta, [&](Tag tag) { text.append(tag.key).append("=").append(tag.value); }));
  return text;
}

TEST(MetaTrailer, PreservesAnyMetadataAndItsTags) {
  const std::string full_map = "\xff\x81\xa1k\xda\x01\xf9" + std::string(505, 'v');
  for (const std::string& meta : {""s, "web"s, "\xff\x80"s, std::string(512, 'r'), full_map}) {
    WireMetaBuffer buffer;
    EXPECT_EQ(as_text(add_trailer(as_bytes(meta), 0, buffer)), meta);
    Bytes sent = add_trailer(as_bytes(meta), 0x8f, buffer);
    EXPECT_EQ(tags_in_meta(sent), tags_in_meta(as_bytes(meta)));
    EXPECT_EQ(remove_trailer(sent), 0x8f);
    EXPECT_EQ(as_text(sent), meta);
  }
}

TEST(MetaTrailer, OtherVersionsAndMalformedTrailersMeanASerfPeer) {
  for (const std::string& meta : {"\xff\x80\xc1T\x7f\x0f"s, "\xff\x80\xc1R\x01\x0f"s,
                                  "role\xc1T\x01\x0f"s, "\xff\x81\xa4role\xa9x\xc1R\x01\x0f"s}) {
    Bytes received = as_bytes(meta);
    EXPECT_EQ(remove_trailer(received), 0);
    EXPECT_EQ(as_text(received), meta);
  }
}

}  // namespace
}  // namespace starling
