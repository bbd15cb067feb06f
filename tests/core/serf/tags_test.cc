#include "core/serf/tags.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "tests/support/alloc_counter.h"
#include "tests/support/vectors.h"

namespace starling {
namespace {

using Buffer = std::array<std::byte, meta_bytes_max>;

std::string written(std::vector<Tag> tags, std::uint8_t protocol = 5) {
  Buffer buffer;
  const auto meta = write_tags(tags, protocol, buffer);
  return meta ? test::to_hex(*meta) : std::string(to_text(meta.error()));
}

TEST(Tags, EncodesMapAfterMagicByte) {
  EXPECT_EQ(written({}), "ff80");
  EXPECT_EQ(written({{"k", "v"}}), "ff81a16ba176");
}

TEST(Tags, EqualTagsGiveEqualBytes) {
  EXPECT_EQ(written({{"b", "2"}, {"a", "1"}, {"B", "3"}}),
            written({{"a", "1"}, {"B", "3"}, {"b", "2"}}));
  EXPECT_EQ(written({{"b", "2"}, {"a", "1"}}), "ff82a161a131a162a132");
}

TEST(Tags, ProtocolTwoCarriesOnlyTheRole) {
  EXPECT_EQ(written({{"role", "web"}, {"dc", "east"}}, 2), test::to_hex(as_bytes("web")));
  EXPECT_EQ(written({{"dc", "east"}}, 2), "");
}

TEST(Tags, RejectsMoreThan512Bytes) {
  // ff 81 a1 6b da xxxx and the value.
  const std::string longest(512 - 7, 'x');
  EXPECT_EQ(written({{"k", longest}}).size(), 1024u);
  EXPECT_EQ(written({{"k", longest + "x"}}), "Encoded length of tags exceeds limit of 512 bytes");
  EXPECT_EQ(written({{"role", std::string(513, 'r')}}, 2),
            "Encoded length of tags exceeds limit of 512 bytes");
  EXPECT_EQ(written({{"role", std::string(512, 'r')}}, 2).size(), 1024u);
}

TEST(Tags, EncodesWithoutAllocating) {
  Buffer buffer;
  std::array<Tag, 2> tags = {Tag{"role", "web"}, Tag{"dc", "east"}};
  const test::AllocationCounter allocations;
  const auto meta = write_tags(tags, 5, buffer);
  EXPECT_EQ(allocations.count(), 0u);
  EXPECT_TRUE(meta);
}

}  // namespace
}  // namespace starling
