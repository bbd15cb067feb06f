#include "wire/keyring.h"

#include <gtest/gtest.h>

#include <cstring>
#include <new>
#include <vector>

namespace starling {
namespace {

AesKey key_of(std::uint8_t fill, std::size_t size = 16) {
  const std::vector<std::byte> raw(size, std::byte{fill});
  return *AesKey::from(raw);
}

std::vector<std::uint8_t> order(const Keyring& ring) {
  std::vector<std::uint8_t> fills;
  for (const AesKey& key : ring.keys()) {
    fills.push_back(std::to_integer<std::uint8_t>(key.bytes()[0]));
  }
  return fills;
}

using KeyOrder = std::vector<std::uint8_t>;

TEST(AesKey, AcceptsOnly16Or24Or32Bytes) {
  for (std::size_t size = 0; size <= 40; ++size) {
    const std::vector<std::byte> raw(size, std::byte{7});
    const bool good = size == 16 || size == 24 || size == 32;
    const auto key = AesKey::from(raw);
    ASSERT_EQ(key.has_value(), good) << size;
    if (!good) continue;
    EXPECT_TRUE(equal(key->bytes(), raw));
  }
}

TEST(AesKey, KeysOfDifferentSizesDiffer) {
  EXPECT_EQ(key_of(0, 16), key_of(0, 16));
  EXPECT_FALSE(key_of(0, 16) == key_of(0, 24));
  EXPECT_FALSE(key_of(1) == key_of(2));
}

TEST(AesKey, DestructorWipesKey) {
  alignas(AesKey) std::array<std::byte, sizeof(AesKey)> storage;
  AesKey* key = new (storage.data()) AesKey(key_of(0xab, 32));
  EXPECT_EQ(std::ranges::count(storage, std::byte{0xab}), 32);
  key->~AesKey();
  EXPECT_EQ(std::ranges::count(storage, std::byte{0xab}), 0);
}

TEST(Keyring, FirstKeyIsPrimaryAndLaterKeysAreAppended) {
  Keyring ring;
  EXPECT_TRUE(ring.empty());
  ASSERT_TRUE(ring.add(key_of(1)));
  ASSERT_TRUE(ring.add(key_of(2)));
  ASSERT_TRUE(ring.add(key_of(3)));
  EXPECT_EQ(ring.primary(), key_of(1));
  EXPECT_EQ(order(ring), (KeyOrder{1, 2, 3}));
}

TEST(Keyring, AddingTwiceChangesNothing) {
  Keyring ring;
  ASSERT_TRUE(ring.add(key_of(1)));
  ASSERT_TRUE(ring.add(key_of(2)));
  ASSERT_TRUE(ring.add(key_of(1)));
  EXPECT_EQ(order(ring), (KeyOrder{1, 2}));
}

TEST(Keyring, UseMovesToTheFrontAndKeepsTheRestInOrder) {
  Keyring ring;
  for (std::uint8_t i = 1; i <= 4; ++i) ASSERT_TRUE(ring.add(key_of(i)));
  ASSERT_TRUE(ring.use(key_of(3)));
  EXPECT_EQ(order(ring), (KeyOrder{3, 1, 2, 4}));
  ASSERT_TRUE(ring.use(key_of(3)));
  EXPECT_EQ(order(ring), (KeyOrder{3, 1, 2, 4}));
  EXPECT_EQ(ring.use(key_of(9)).error(), KeyringError::not_found);
  EXPECT_EQ(order(ring), (KeyOrder{3, 1, 2, 4}));
}

TEST(Keyring, RemoveRejectsPrimaryAndIgnoresUnknownKey) {
  Keyring ring;
  for (std::uint8_t i = 1; i <= 4; ++i) ASSERT_TRUE(ring.add(key_of(i)));
  EXPECT_EQ(ring.remove(key_of(1)).error(), KeyringError::is_primary);
  ASSERT_TRUE(ring.remove(key_of(9)));
  EXPECT_EQ(order(ring), (KeyOrder{1, 2, 3, 4}));
  ASSERT_TRUE(ring.remove(key_of(2)));
  EXPECT_EQ(order(ring), (KeyOrder{1, 3, 4}));
  EXPECT_FALSE(ring.contains(key_of(2)));
}

TEST(Keyring, RemovedKeyIsWipedFromTheRing) {
  Keyring ring;
  ASSERT_TRUE(ring.add(key_of(1)));
  ASSERT_TRUE(ring.add(key_of(0xcd)));
  ASSERT_TRUE(ring.remove(key_of(0xcd)));
  std::array<std::byte, sizeof(Keyring)> raw_memory;
  std::memcpy(raw_memory.data(), static_cast<const void*>(&ring), raw_memory.size());
  EXPECT_EQ(std::ranges::count(raw_memory, std::byte{0xcd}), 0);
}

TEST(Keyring, AddFailsWhenFull) {
  Keyring ring;
  for (std::size_t i = 0; i < Keyring::keys_max; ++i) {
    ASSERT_TRUE(ring.add(key_of(static_cast<std::uint8_t>(i))));
  }
  EXPECT_EQ(ring.add(key_of(200)).error(), KeyringError::full);
  EXPECT_TRUE(ring.add(key_of(5)));  // adding an installed key still succeeds
  EXPECT_EQ(ring.keys().size(), Keyring::keys_max);
}

TEST(Keyring, EveryErrorHasAText) {
  EXPECT_FALSE(to_text(KeyringError::full).empty());
  EXPECT_FALSE(to_text(KeyringError::not_found).empty());
  EXPECT_FALSE(to_text(KeyringError::is_primary).empty());
}

}  // namespace
}  // namespace starling
