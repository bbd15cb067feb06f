#include "core/digest/digest_sum.h"

#include <gtest/gtest.h>

#include <thread>
#include <vector>

#include "tests/support/digest_terms.h"

namespace starling {
namespace {

using test::random_terms;
using test::Table;

TEST(DigestSum, SumOfPartsEqualsWholeTable) {
  const auto terms = random_terms(900, 3);
  Table whole;
  std::array<Table, 3> parts;
  whole.digest.add_all(terms);
  for (std::size_t i = 0; i < terms.size(); ++i) parts[i % 3].digest.add(terms[i]);
  const std::array<const DigestTable*, 3> tables{&parts[0].digest, &parts[1].digest,
                                                 &parts[2].digest};
  const DigestSum sum(tables);
  EXPECT_EQ(sum.root(), whole.digest.root());
  for (std::uint32_t i = 0; i < bucket_count; ++i) {
    const Bucket bucket{static_cast<std::uint16_t>(i)};
    ASSERT_EQ(sum.sum(bucket, 1), whole.digest.sum(bucket, 1));
  }
  ASSERT_EQ(sum.coded_symbols(), 100u);
  for (const std::uint32_t first : {0u, 1u, 99u}) {
    std::array<CodedSymbol, 100> buffer;
    const std::span<CodedSymbol> coded_symbols = std::span(buffer).first(100 - first);
    EXPECT_EQ(sum.copy_coded_symbols(first, coded_symbols), whole.digest.root());
    EXPECT_TRUE(std::ranges::equal(coded_symbols, whole.digest.coded_symbols().subspan(first)));
  }
}

TEST(DigestSum, FoldsByAddition) {
  Table table(0);
  table.digest.add_all(random_terms(5000, 5));
  const std::array<const DigestTable*, 1> tables{&table.digest};
  const DigestSum digest(tables);
  for (std::uint32_t log2 = 0; log2 <= bucket_bits; ++log2) {
    const std::uint32_t groups = 1U << log2, width = bucket_count >> log2;
    std::vector<std::uint8_t> bytes(groups);
    digest.fold(log2, 0, log2 % 8, bytes);
    std::uint64_t total = 0;
    for (std::uint32_t i = 0; i < groups; ++i) {
      const std::uint64_t sum = digest.sum(Bucket{static_cast<std::uint16_t>(i * width)}, width);
      total += sum;
      ASSERT_EQ(bytes[i], sum >> (8 * (log2 % 8)) & 0xff);
    }
    EXPECT_EQ(total, digest.root().sum);
    std::vector<std::uint8_t> half(groups / 2);
    digest.fold(log2, groups - groups / 2, log2 % 8, half);
    EXPECT_TRUE(std::equal(half.begin(), half.end(), bytes.end() - groups / 2));
  }
}

// Coded symbols copied during concurrent changes are a consistent snapshot. They differ from the
// steady rows by at most the one row that the writer adds and removes.
TEST(DigestSum, CopyIsConsistentDuringConcurrentChanges) {
  constexpr std::uint32_t coded_symbols_count = 64;
  const auto steady = random_terms(50, 1);
  const auto passing = random_terms(64, 2);
  Table ours(coded_symbols_count), theirs(coded_symbols_count);
  ours.digest.add_all(steady);
  theirs.digest.add_all(steady);
  const std::array<const DigestTable*, 1> tables{&theirs.digest};
  const DigestSum sum(tables);

  std::atomic<bool> stop{false};
  std::atomic<std::uint32_t> steps{0};  // odd while the writer is changing the table
  std::jthread writer([&] {
    for (std::size_t i = 0; !stop.load(std::memory_order_relaxed); ++i) {
      ++steps;
      theirs.digest.add(passing[i % passing.size()]);
      ++steps;
      // Without a pause, every copy would overlap a change.
      std::this_thread::sleep_for(std::chrono::microseconds(50));
      ++steps;
      theirs.digest.remove(passing[i % passing.size()]);
      ++steps;
    }
  });
  test::ArenaBlock block(DecoderSpace::footprint(coded_symbols_count) + cache_line_bytes);
  Decoder decoder(DecoderSpace::make(block.arena(), coded_symbols_count));
  int whole = 0, wrong = 0;
  while (whole < 1'000 && wrong < 100) {
    std::array<CodedSymbol, coded_symbols_count> coded_symbols;
    const bool begun_in_change = steps % 2 != 0;
    const Root root = sum.copy_coded_symbols(0, coded_symbols);
    // A change takes a microsecond. It overlaps every attempt only if the writer is preempted.
    if (begun_in_change || steps % 2 != 0) continue;
    decoder.begin(ours.digest.key(), ours.digest.coded_symbols());
    for (std::uint32_t i = 0; i < coded_symbols_count; ++i) decoder.add_remote(i, coded_symbols[i]);
    if (decoder.peel() != Decoder::Progress::decoded) continue;
    const std::size_t differences = decoder.differences().size();
    const bool right = differences <= 1 && root.count == 50 + differences;
    ++(right ? whole : wrong);
  }
  stop.store(true, std::memory_order_relaxed);
  EXPECT_LE(wrong, 3);
}

}  // namespace
}  // namespace starling
