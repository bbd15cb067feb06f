#include "core/swim/name_index.h"

#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

TEST(NameIndex, SimdAndPortableMatchingAgree) {
  Rng rng(1);
  for (int round = 0; round < 2000; ++round) {
    NameIndex::Group group{};
    for (std::uint8_t& tag : group.tags) tag = static_cast<std::uint8_t>(rng.below(4));
    group.overflowed = static_cast<std::uint16_t>(rng.below(0x10000));
    for (std::uint8_t tag = 0; tag < 4; ++tag) {
      ASSERT_EQ(NameIndex::matches(group, tag), NameIndex::matches_portable(group, tag));
    }
  }
}

// Returns a name for a slot. Each test chooses the hash that it passes to the index.
std::string name_of(std::uint32_t slot) {
  return "member-" + std::to_string(slot);
}

// Runs random insertions and deletions. Only the hash bits in `hash_mask` vary, so a narrow mask
// forces collisions and overflowing groups.
void run_against_map(std::uint64_t seed, std::uint32_t entries_max, std::uint64_t hash_mask) {
  SCOPED_TRACE(seed);
  Rng rng(seed);
  test::ArenaBlock block(NameIndex::footprint(entries_max));
  NameIndex index(block.arena(), entries_max, HashKey(seed));
  std::map<std::uint32_t, NameHash> kept;  // by slot
  const auto find = [&](NameHash hash, std::uint32_t slot) {
    return index.find(hash, name_of(slot), [&](const NameIndex::Entry& entry) {
      return entry.slot == Slot{slot} && entry.name == SlabRef{slot + 1};
    });
  };
  for (int step = 0; step < 20'000; ++step) {
    const std::uint32_t slot = rng.below(entries_max);
    const auto known = kept.find(slot);
    if (known == kept.end()) {
      const NameHash hash{rng.next() & hash_mask};
      ASSERT_EQ(find(hash, slot), no_slot);
      index.prefetch(hash);
      index.insert(hash, name_of(slot), {.slot = Slot{slot}, .name = SlabRef{slot + 1}});
      kept.emplace(slot, hash);
      ASSERT_EQ(find(hash, slot), Slot{slot});
    } else {
      ASSERT_EQ(find(known->second, slot), Slot{slot});
      index.erase(known->second, name_of(slot), Slot{slot});
      ASSERT_EQ(find(known->second, slot), no_slot);
      kept.erase(known);
    }
  }
  for (const auto& [slot, hash] : kept) ASSERT_EQ(find(hash, slot), Slot{slot});
}

TEST(NameIndex, MatchesStdMapUnderRandomUse) {
  for (std::uint64_t seed = 0; seed < 5; ++seed) {
    run_against_map(seed, 500, ~0ull);
    run_against_map(seed, 1, ~0ull);
    run_against_map(seed, 100, 0xf000'0000'0000'0001);  // 32 distinct hashes
    run_against_map(seed, 60, 0);                       // a single hash
  }
}

TEST(NameIndex, ErasingAllEntriesClearsOverflowCounts) {
  Rng rng(2);
  constexpr std::uint32_t entries = 10'000;
  test::ArenaBlock block(NameIndex::footprint(entries));
  NameIndex index(block.arena(), entries, HashKey(2));
  for (int round = 0; round < 5; ++round) {
    std::vector<NameHash> hashes;
    for (std::uint32_t i = 0; i < entries; ++i) {
      hashes.push_back(NameHash{rng.next()});
      index.insert(hashes[i], name_of(i), {.slot = Slot{i}, .name = SlabRef{1}});
    }
    for (std::uint32_t i = 0; i < entries; ++i) index.erase(hashes[i], name_of(i), Slot{i});
    // No overflow count remains, so every lookup ends in its first group.
    for (std::uint32_t i = 0; i < entries; ++i) {
      ASSERT_EQ(index.groups_read(hashes[i], name_of(i)), 1u);
    }
  }
}

TEST(NameIndex, FullIndexRarelyOverflowsAGroup) {
  Rng rng(3);
  constexpr std::uint32_t entries = 100'000;
  test::ArenaBlock block(NameIndex::footprint(entries));
  NameIndex index(block.arena(), entries, HashKey(3));
  for (std::uint32_t i = 0; i < entries; ++i)
    index.insert(NameHash{rng.next()}, name_of(i), {.slot = Slot{i}, .name = SlabRef{1}});
  std::uint32_t overflowed = 0;
  for (std::uint32_t i = 0; i < entries; ++i) overflowed += index.overflowed(NameHash{rng.next()});
  EXPECT_LT(overflowed, entries / 40);
}

// The worst lookup cost, in groups read and names compared, while adversarial names are inserted
// into an index with four times the required capacity.
struct Search {
  std::uint32_t groups_max = 0;
  std::uint32_t compared_max = 0;
};
Search search_among(std::span<const std::string> names) {
  const auto entries_max = static_cast<std::uint32_t>(4 * names.size());
  test::ArenaBlock block(NameIndex::footprint(entries_max));
  NameIndex index(block.arena(), entries_max, HashKey(7));
  Search search;
  for (std::uint32_t i = 0; i < names.size(); ++i) {
    const NameHash hash = hash_name(names[i]);
    std::uint32_t compared = 0;
    EXPECT_EQ(index.find(hash, names[i], [&](const NameIndex::Entry&) { return ++compared == 0; }),
              no_slot);
    search.groups_max = std::max(search.groups_max, index.groups_read(hash, names[i]));
    search.compared_max = std::max(search.compared_max, compared);
    index.insert(hash, names[i], {.slot = Slot{i}, .name = SlabRef{1}});
  }
  return search;
}

TEST(NameIndex, NamesInAdjacentBucketsDoNotCluster) {
  std::vector<std::string> names;
  for (std::uint32_t i = 0; names.size() < 4'096; ++i) {
    const std::string name = std::to_string(i);
    if (to_number(hash_name(name)) >> (64 - 8) == 0) names.push_back(name);
  }
  const Search search = search_among(names);
  EXPECT_LE(search.groups_max, 3u);
  EXPECT_LE(search.compared_max, 4u);
}

// XXH3 XORs the first eight bytes with a constant and multiplies them by the next eight. If a name
// starts with that constant, the next eight bytes do not affect the hash.
TEST(NameIndex, NamesWithEqualHashDoNotCluster) {
  std::vector<std::string> names;
  for (std::uint64_t i = 0; i < 4'096; ++i) {
    std::string name(32, 'x');
    std::memcpy(name.data(), XXH3_kSecret, 8);
    std::memcpy(name.data() + 8, &i, sizeof i);
    ASSERT_EQ(hash_name(name), hash_name(names.empty() ? name : names.front()));
    names.push_back(name);
  }
  const Search search = search_among(names);
  EXPECT_LE(search.groups_max, 4u);
  EXPECT_LE(search.compared_max, NameIndex::tags_per_group + 4u);
}

TEST(NameIndexDeath, ErasingAbsentEntryAborts) {
  test::ArenaBlock block(NameIndex::footprint(10));
  NameIndex index(block.arena(), 10, HashKey(1));
  EXPECT_DEATH(index.erase(NameHash{5}, "a", Slot{1}), "CHECK failed");
}

}  // namespace
}  // namespace starling
