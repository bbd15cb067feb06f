#include "core/digest/digest_table.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/digest_terms.h"

namespace starling {
namespace {

using test::random_terms;
using test::Table;

void expect_equal(const DigestTable& a, const DigestTable& b) {
  EXPECT_EQ(a.root(), b.root());
  for (std::uint32_t i = 0; i < bucket_count; ++i) {
    const Bucket bucket{static_cast<std::uint16_t>(i)};
    ASSERT_EQ(a.sum(bucket, 1), b.sum(bucket, 1));
    ASSERT_EQ(a.count(bucket), b.count(bucket));
  }
  EXPECT_TRUE(std::ranges::equal(a.coded_symbols(), b.coded_symbols()));
}

TEST(DigestTable, DependsOnlyOnCurrentRows) {
  const auto terms = random_terms(500, 1);
  const auto updated = random_terms(500, 2);
  Table table, expected;
  for (const DigestTerm& term : terms) table.digest.add(term);
  EXPECT_EQ(table.digest.count(), 500U);
  for (std::size_t i = 0; i < 500; ++i) table.digest.replace(terms[i], updated[i]);
  for (std::size_t i = 500; i-- > 0;) expected.digest.add(updated[i]);
  expect_equal(table.digest, expected.digest);
  for (const DigestTerm& term : updated) table.digest.remove(term);
  expect_equal(table.digest, Table().digest);
}

TEST(DigestTable, AddAllEqualsRepeatedAdd) {
  for (const std::size_t count : {0, 1, 3, 4, 5, 1001}) {
    const auto terms = random_terms(count, count);
    Table one_by_one, at_once;
    for (const DigestTerm& term : terms) one_by_one.digest.add(term);
    at_once.digest.add_all(terms);
    expect_equal(one_by_one.digest, at_once.digest);
  }
}

// Rows change while the coded symbols are dropped and while they are being rebuilt.
TEST(DigestTable, CodedSymbolsCanBeDroppedAndRebuilt) {
  using InCodedSymbols = DigestTable::InCodedSymbols;
  std::vector<DigestTerm> terms = random_terms(600, 1);
  const std::vector<DigestTerm> updated = random_terms(600, 2);
  Table table, expected;
  table.digest.add_all(terms);
  EXPECT_EQ(table.digest.coded_symbols_held(), 100U);
  table.digest.drop_coded_symbols();
  EXPECT_EQ(table.digest.coded_symbols_held(), 0U);
  for (std::size_t i = 0; i < 100; ++i) {
    table.digest.replace(std::exchange(terms[i], updated[i]), updated[i], InCodedSymbols::no);
  }
  table.digest.add_to_coded_symbols(std::span(terms).first(300));
  for (std::size_t i = 200; i < 400; ++i) {
    table.digest.replace(std::exchange(terms[i], updated[i]), updated[i], InCodedSymbols{i < 300});
  }
  table.digest.add_to_coded_symbols(std::span(terms).subspan(300));
  EXPECT_EQ(table.digest.coded_symbols_held(), 0U);
  table.digest.complete_coded_symbols();
  EXPECT_EQ(table.digest.coded_symbols_held(), 100U);
  expected.digest.add_all(terms);
  expect_equal(table.digest, expected.digest);
}

// Unlike XOR, addition does not cancel a duplicate.
TEST(DigestTable, DuplicateTermDoesNotCancel) {
  const auto terms = random_terms(1, 4);
  Table table;
  table.digest.add(terms[0]);
  table.digest.add(terms[0]);
  EXPECT_NE(table.digest.root().sum, 0U);
}

TEST(DigestTable, CodedSymbolsDecodeToDifference) {
  const auto terms = random_terms(20'000, 6);
  Table ours(100), theirs(100);
  ours.digest.add_all(terms);
  theirs.digest.add_all(terms);
  const auto changed = random_terms(20, 7);
  for (std::size_t i = 0; i < 20; ++i) theirs.digest.replace(terms[i * 1000], changed[i]);
  test::ArenaBlock block(DecoderSpace::footprint(100) + cache_line_bytes);
  Decoder decoder(DecoderSpace::make(block.arena(), 100));
  decoder.begin(ours.digest.key(), ours.digest.coded_symbols());
  for (std::uint32_t i = 0; i < 100; ++i) decoder.add_remote(i, theirs.digest.coded_symbols()[i]);
  ASSERT_EQ(decoder.peel(), Decoder::Progress::decoded);
  EXPECT_EQ(decoder.differences().size(), 40U);
}

TEST(DigestTable, RekeyClearsTable) {
  Table table;
  table.digest.add_all(random_terms(10, 8));
  table.digest.rekey(DigestKey(as_bytes("new")));
  expect_equal(table.digest, Table().digest);
  EXPECT_EQ(table.digest.key().hash(Symbol{1}), DigestKey(as_bytes("new")).hash(Symbol{1}));
}

}  // namespace
}  // namespace starling
