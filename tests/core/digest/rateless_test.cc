#include "core/digest/rateless.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <vector>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

using Progress = Decoder::Progress;

std::vector<Symbol> random_symbols(std::size_t count, Rng& rng) {
  std::vector<Symbol> symbols(count);
  for (Symbol& symbol : symbols) symbol = Symbol{rng.next()};
  return symbols;
}

void put(const DigestKey& key, std::span<const Symbol> symbols,
         std::span<CodedSymbol> coded_symbols) {
  for (const Symbol symbol : symbols) accumulate(key, symbol, Sign::in, 0, coded_symbols);
}

// P(index i) = 1/(1+i/2). The first indices deviate by a few percent because gaps are rounded.
TEST(CodedSymbolWalk, MatchesPublishedDensity) {
  constexpr std::size_t coded_symbols = 200;
  constexpr int walks = 40'000;
  std::array<int, coded_symbols> hits{};
  Rng rng(1);
  for (int i = 0; i < walks; ++i) {
    std::uint64_t last = 0;
    for (CodedSymbolWalk walk(rng.next()); walk.index() < coded_symbols; walk.next()) {
      if (walk.index() > 0) {
        EXPECT_GT(walk.index(), last);
      }
      last = walk.index();
      ++hits[walk.index()];
    }
  }
  EXPECT_EQ(hits[0], walks);
  for (std::size_t i = 1; i < coded_symbols; ++i) {
    const double expected = walks / (1 + static_cast<double>(i) / 2);
    EXPECT_NEAR(hits[i], expected, 0.05 * expected + 5 * std::sqrt(expected)) << i;
  }
}

// The indices are part of the protocol and must not depend on the machine or compiler.
TEST(CodedSymbolWalk, MatchesExtendedPrecisionReference) {
  std::vector<std::uint64_t> coded_symbols;
  for (CodedSymbolWalk walk(0x0123456789abcdef); coded_symbols.size() < 12; walk.next())
    coded_symbols.push_back(walk.index());
  EXPECT_EQ(coded_symbols.front(), 0U);
  std::uint64_t state = 0x0123456789abcdef, index = 0;
  for (std::size_t i = 1; i < coded_symbols.size(); ++i) {
    state *= 0xda942042e4dd58b5;
    const long double uniform = (static_cast<long double>(state >> 11) + 1) / (1ULL << 53);
    const long double gap = (static_cast<long double>(index) + 1.5L) * (1 / std::sqrt(uniform) - 1);
    index += static_cast<std::uint64_t>(gap) + 1;
    EXPECT_EQ(coded_symbols[i], index);
  }
}

TEST(Accumulate, RemovingUndoesAdding) {
  const DigestKey key;
  Rng rng(2);
  std::vector<CodedSymbol> coded_symbols(300);
  const std::vector<Symbol> symbols = random_symbols(50, rng);
  put(key, symbols, coded_symbols);
  EXPECT_EQ(coded_symbols[0].count, 50);
  for (const Symbol symbol : symbols) accumulate(key, symbol, Sign::out, 0, coded_symbols);
  EXPECT_EQ(coded_symbols, std::vector<CodedSymbol>(300));
}

TEST(Accumulate, PiecewiseEncodingEqualsWholePrefix) {
  const DigestKey key;
  Rng rng(3);
  std::vector<CodedSymbol> whole(500), pieces(500);
  for (const Symbol symbol : random_symbols(100, rng)) {
    accumulate(key, symbol, Sign::in, 0, whole);
    for (std::uint32_t first = 0; first < 500; first += 100) {
      accumulate(key, symbol, Sign::in, first, std::span(pieces).subspan(first, 100));
    }
  }
  EXPECT_EQ(whole, pieces);
}

TEST(EstimateDifference, MatchesFormulaAndIncreases) {
  EXPECT_EQ(estimate_difference(0, 512), 0);
  EXPECT_NEAR(estimate_difference(1, 512), 1.001, 0.001);
  EXPECT_NEAR(estimate_difference(90, 512), 98.98, 0.01);
  EXPECT_NEAR(estimate_difference(512, 512), 512 * std::log(1024), 0.1);
  double before = -1;
  for (std::uint32_t x = 0; x <= 512; ++x) {
    EXPECT_GT(estimate_difference(x, 512), before);
    before = estimate_difference(x, 512);
  }
}

struct Sets {
  std::vector<CodedSymbol> ours, theirs;
  std::map<Symbol, Holder> difference;

  Sets(std::size_t common, std::size_t ours_alone, std::size_t theirs_alone,
       std::uint32_t coded_symbols, std::uint64_t seed, const DigestKey& key)
      : ours(coded_symbols), theirs(coded_symbols) {
    Rng rng(seed);
    put(key, random_symbols(common, rng), ours);
    theirs = ours;
    for (const Symbol symbol : random_symbols(ours_alone, rng)) {
      accumulate(key, symbol, Sign::in, 0, ours);
      difference[symbol] = Holder::ours;
    }
    for (const Symbol symbol : random_symbols(theirs_alone, rng)) {
      accumulate(key, symbol, Sign::in, 0, theirs);
      difference[symbol] = Holder::theirs;
    }
  }
  void expect_found(std::span<const Difference> found) const {
    ASSERT_EQ(found.size(), difference.size());
    for (const Difference& one : found) {
      const auto at = difference.find(one.symbol);
      ASSERT_NE(at, difference.end());
      EXPECT_EQ(at->second, one.holder);
    }
  }
};

// Adds coded symbols one at a time until decoding succeeds. Returns their number, or 0 on failure.
std::uint32_t decode(Decoder& decoder, const DigestKey& key, const Sets& sets) {
  decoder.begin(key, sets.ours);
  for (std::uint32_t i = 0; i < decoder.coded_symbols_max(); ++i) {
    decoder.add_remote(i, sets.theirs[i]);
    const Progress progress = decoder.peel();
    if (progress == Progress::decoded) return i + 1;
    EXPECT_TRUE(progress == Progress::more || i + 1 == decoder.coded_symbols_max());
  }
  return 0;
}

struct Space {
  test::ArenaBlock block;
  Decoder decoder;
  explicit Space(std::uint32_t coded_symbols)
      : block(DecoderSpace::footprint(coded_symbols) + cache_line_bytes),
        decoder(DecoderSpace::make(block.arena(), coded_symbols)) {}
};

TEST(Decoder, FindsEveryDifference) {
  const DigestKey key(as_bytes("secret"));
  Space space(12'000);
  for (const std::size_t difference : {0, 1, 2, 3, 5, 10, 33, 100, 500, 1000, 5000}) {
    for (const std::size_t common : {0, 1000, 30'000}) {
      const Sets sets(common, difference - difference / 3, difference / 3, 12'000,
                      difference + common, key);
      EXPECT_GT(decode(space.decoder, key, sets), 0U);
      sets.expect_found(space.decoder.differences());
    }
  }
}

// The paper reports 1.35 to 1.72 coded symbols per source symbol.
TEST(Decoder, OverheadMatchesPublishedRange) {
  const DigestKey key;
  Space space(8192);
  for (const auto& [difference, trials] : std::map<std::size_t, std::uint32_t>{
           {10, 400}, {30, 200}, {100, 100}, {1000, 20}, {5000, 4}}) {
    double coded_symbols = 0;
    for (std::uint32_t trial = 0; trial < trials; ++trial) {
      const Sets sets(10, difference / 2, difference - difference / 2, 8192,
                      1000 * difference + trial, key);
      const std::uint32_t took = decode(space.decoder, key, sets);
      ASSERT_GT(took, 0U);
      coded_symbols += took;
    }
    const double overhead = coded_symbols / trials / static_cast<double>(difference);
    EXPECT_GE(overhead, 1.3) << difference;
    EXPECT_LE(overhead, 1.8) << difference;

    std::printf("difference %zu: %.3f coded symbols per source symbol\n", difference, overhead);
  }
}

TEST(Decoder, AcceptsReorderedAndDuplicateCodedSymbols) {
  const DigestKey key;
  Space space(1024);
  Rng rng(5);
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    const Sets sets(100, 50, 50, 256, seed, key);
    std::vector<std::uint32_t> order;
    for (std::uint32_t i = 0; i < 256; ++i) order.insert(order.end(), 2, i);
    rng.shuffle(std::span(order));
    space.decoder.begin(key, sets.ours);
    Progress progress = Progress::more;
    for (const std::uint32_t i : order) {
      space.decoder.add_remote(i, sets.theirs[i]);
      progress = space.decoder.peel();
      if (progress != Progress::more) break;
    }
    ASSERT_EQ(progress, Progress::decoded);
    sets.expect_found(space.decoder.differences());
  }
}

TEST(Decoder, FailsWhenAllCodedSymbolsDoNotSuffice) {
  const DigestKey key;
  Space space(64);
  const Sets sets(100, 100, 100, 64, 6, key);
  EXPECT_EQ(decode(space.decoder, key, sets), 0U);
  EXPECT_EQ(space.decoder.peel(), Progress::failed);
}

TEST(Decoder, DecodesWithEightBitCounts) {
  const DigestKey key;
  Space space(2048);
  Sets sets(0, 700, 300, 2048, 7, key);
  for (CodedSymbol& coded : sets.theirs) coded.count &= 0xff;
  EXPECT_GT(decode(space.decoder, key, sets), 0U);
  sets.expect_found(space.decoder.differences());
}

TEST(Decoder, DecodesNothingWithWrongKey) {
  Space space(256);
  const Sets sets(0, 3, 0, 256, 8, DigestKey(as_bytes("one")));
  EXPECT_EQ(decode(space.decoder, DigestKey(as_bytes("other")), sets), 0U);
  EXPECT_TRUE(space.decoder.differences().empty());
}

// A source symbol with a valid checksum appears at an index that it does not map to.
TEST(Decoder, RejectsSourceSymbolAtWrongIndex) {
  const DigestKey key;
  Space space(64);
  const Symbol symbol{12345};
  std::set<std::uint64_t> indices;
  for (CodedSymbolWalk walk(key.hash(symbol)); walk.index() < 64; walk.next())
    indices.insert(walk.index());
  const std::vector<CodedSymbol> ours(64);
  for (std::uint32_t i = 0; i < 64; ++i) {
    space.decoder.begin(key, ours);
    space.decoder.add_remote(i, {to_number(symbol), check_of(key.hash(symbol)), 1});
    EXPECT_EQ(space.decoder.peel() == Progress::failed, !indices.contains(i));
  }
}

// The same source symbol reappears after it was peeled.
TEST(Decoder, RejectsSourceSymbolFoundTwice) {
  const DigestKey key;
  Space space(64);
  const Symbol symbol{999};
  std::vector<std::uint32_t> indices;
  for (CodedSymbolWalk walk(key.hash(symbol)); walk.index() < 64; walk.next()) {
    indices.push_back(static_cast<std::uint32_t>(walk.index()));
  }
  ASSERT_GE(indices.size(), 2U);
  const std::vector<CodedSymbol> ours(64);
  space.decoder.begin(key, ours);
  space.decoder.add_remote(indices[0], {to_number(symbol), check_of(key.hash(symbol)), 1});
  EXPECT_EQ(space.decoder.peel(), Progress::decoded);
  // The peer omits the symbol here, so it now appears to be a local one.
  space.decoder.add_remote(indices[1], {0, 0, 0});
  EXPECT_EQ(space.decoder.peel(), Progress::failed);
}

// For any input, peeling terminates and finds at most one difference per coded symbol.
TEST(Decoder, ForgedInputCausesBoundedWork) {
  const DigestKey key;
  Space space(512);
  Rng rng(9);
  for (int trial = 0; trial < 300; ++trial) {
    Sets sets(10, rng.below(100U), rng.below(100U), 512, rng.next(), key);
    for (CodedSymbol& coded : sets.theirs) {
      if (!rng.chance(0.2)) continue;
      const Symbol symbol{rng.below<std::uint64_t>(20)};
      coded = {to_number(symbol), check_of(key.hash(symbol)),
               static_cast<std::int32_t>(rng.below(3U))};
    }
    space.decoder.begin(key, sets.ours);
    for (std::uint32_t i = 0; i < 512; ++i) {
      space.decoder.add_remote(i, sets.theirs[i]);
      if (space.decoder.peel() == Progress::failed) break;
      ASSERT_LE(space.decoder.differences().size(), i + 1U);
    }
  }
}

TEST(Decoder, WorksWithStackStorage) {
  const DigestKey key;
  SmallDecoderSpace<32> memory;
  Decoder decoder(memory.space());
  const Sets sets(1000, 4, 4, 64, 10, key);
  EXPECT_GT(decode(decoder, key, sets), 0U);
  EXPECT_EQ(decoder.coded_symbols_max(), 32U);
  sets.expect_found(decoder.differences());
}

}  // namespace
}  // namespace starling
