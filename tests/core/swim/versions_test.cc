#include "core/swim/versions.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "core/base/rng.h"
#include "tests/support/vectors.h"

namespace starling {
namespace {

using test::from_hex;

TEST(Versions, EncodesAndDecodesWireOrder) {
  EXPECT_EQ(versions_in(from_hex("010502020505")), Versions{});
  EXPECT_TRUE(equal(encode_versions({}), from_hex("010502020505")));
  // Distinct values verify the order.
  const Versions different{.protocol_min = 1,
                           .protocol_max = 5,
                           .protocol_current = 2,
                           .delegate_min = 3,
                           .delegate_max = 4,
                           .delegate_current = 0,
                           .abilities = 6};
  EXPECT_TRUE(equal(encode_versions(different), from_hex("010502030400")));
  EXPECT_EQ(versions_in(from_hex("01050203040099"), 6), different);
}

TEST(Versions, SanityCheckRejectsZeroOrInvertedRange) {
  for (const char* passed : {"", "00", "0000", "010502", "050505", "010100", "010502020505"}) {
    EXPECT_TRUE(versions_sane(from_hex(passed))) << passed;
  }
  for (const char* dropped : {"000502", "010002", "050402", "000000020505"}) {
    EXPECT_FALSE(versions_sane(from_hex(dropped))) << dropped;
  }
}

struct Entry {
  std::int64_t state;
  std::vector<std::byte> wire;
};

// A literal implementation of section 7.2 over all entries that are not dead or left.
bool reference(const std::vector<Entry>& remote, const std::vector<Entry>& local) {
  std::vector<Entry> all = local;
  std::ranges::copy_if(remote, std::back_inserter(all),
                       [](const Entry& entry) { return entry.state != 2 && entry.state != 3; });
  const auto at = [](const Entry& entry, std::size_t i) {
    return std::to_integer<int>(entry.wire[i]);
  };
  int p_min_max = 0, p_max_min = 255, d_min_max = 0, d_max_min = 255;
  for (const Entry& entry : all) {
    if (entry.state != 0 || entry.wire.size() < 5) continue;
    p_min_max = std::max(p_min_max, at(entry, 0));
    p_max_min = std::min(p_max_min, at(entry, 1));
    d_min_max = std::max(d_min_max, at(entry, 3));
    d_max_min = std::min(d_max_min, at(entry, 4));
  }
  return std::ranges::all_of(all, [&](const Entry& entry) {
    const int p = entry.wire.size() < 6 ? 0 : at(entry, 2);
    const int d = entry.wire.size() < 6 ? 0 : at(entry, 5);
    return p >= p_min_max && p <= p_max_min && d >= d_min_max && d <= d_max_min;
  });
}

std::vector<std::byte> random_versions(Rng& rng, std::size_t size) {
  const std::array<std::uint32_t, 6> low{0, 2, 1, 0, 2, 1};
  const std::array<std::uint32_t, 6> range{2, 4, 3, 2, 4, 3};
  std::vector<std::byte> wire(size);
  for (std::size_t i = 0; i < size; ++i) wire[i] = std::byte(low[i] + rng.below(range[i]));
  return wire;
}

TEST(Versions, IncrementalCheckMatchesSpecification) {
  Rng rng(1);
  int compatible = 0, incompatible = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::vector<Entry> remote, local;
    for (std::uint64_t i = rng.below(4u); i > 0; --i) {
      const std::size_t size = rng.chance(0.9) ? 6 : rng.below<std::size_t>(6);
      remote.push_back({rng.below(5), random_versions(rng, size)});
    }
    for (std::uint64_t i = rng.below(3u); i > 0; --i) {
      local.push_back({0, random_versions(rng, 6)});
    }
    VersionCheck whole;
    for (const Entry& entry : remote) whole.add_remote(entry.state, entry.wire);
    for (const Entry& entry : local) whole.add_alive(versions_in(entry.wire));
    const bool expected = reference(remote, local);
    ASSERT_EQ(whole.compatible(), expected) << round;
    ++(expected ? compatible : incompatible);
  }
  EXPECT_GT(compatible, 500);
  EXPECT_GT(incompatible, 500);
}

TEST(Versions, MatchesSpecificationExamples) {
  // A node without delegate versions cannot join a Serf cluster.
  VersionCheck serf;
  serf.add_alive(Versions{});
  EXPECT_TRUE(serf.compatible());
  VersionCheck plain = serf;
  plain.add_remote(0, from_hex("010502000000"));
  EXPECT_FALSE(plain.compatible());
  // One entry without versions blocks the exchange, unless its member is dead or has left.
  serf.add_remote(2, {});
  serf.add_remote(3, from_hex("050505020505"));
  EXPECT_TRUE(serf.compatible());
  serf.add_remote(1, {});
  EXPECT_FALSE(serf.compatible());
  EXPECT_TRUE(VersionCheck{}.compatible());
}

}  // namespace
}  // namespace starling
