#include "core/events/packet_store.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

TEST(PacketStore, RetainsTheNewestPacketsOverManyLapsAndEvictsInOrder) {
  test::ArenaBlock memory(PacketStore::footprint(8'192));
  PacketStore store(memory.arena(), 8'192);
  Rng rng(1);
  const auto key_of = [](std::uint64_t i) { return LogKey{0, static_cast<std::uint32_t>(i % 3)}; };
  std::vector<std::string> contents;
  std::uint64_t oldest = 0;
  for (std::uint64_t i = 0; i < 5'000; ++i) {
    contents.emplace_back(rng.below(1'400u), static_cast<char>(i));
    store.put({.log = key_of(i), .position = {i}}, as_bytes(contents[i]),
              [&](const StoredPacket& evicted) { EXPECT_EQ(evicted.position.packet, oldest++); });
    ASSERT_TRUE(oldest == 0 || i - oldest >= 3) << "evicted more than necessary";
    for (std::uint64_t kept = oldest; kept <= i; ++kept) {
      const StoredPacket* const found = store.find(key_of(kept), kept);
      ASSERT_NE(found, nullptr);
      ASSERT_EQ(as_text(found->bytes()), contents[kept]);
    }
    ASSERT_EQ(store.find(key_of(oldest - 1), oldest - 1), nullptr);
    ASSERT_EQ(store.find(key_of(i + 1), i), nullptr);
  }
}

}  // namespace
}  // namespace starling
