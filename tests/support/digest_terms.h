// Test helpers: a digest table with its memory, and random terms to fill it with.
#pragma once

#include <vector>

#include "core/base/rng.h"
#include "core/digest/digest_table.h"
#include "tests/support/arena_block.h"

namespace starling::test {

struct Table {
  ArenaBlock block;
  DigestTable digest;
  explicit Table(std::uint32_t coded_symbols = 100, const DigestKey& key = DigestKey())
      : block(DigestTable::footprint(coded_symbols) + cache_line_bytes),
        digest(block.arena(), key, coded_symbols) {}
};

inline std::vector<DigestTerm> random_terms(std::size_t count, std::uint64_t seed) {
  Rng rng(seed);
  std::vector<DigestTerm> terms(count);
  for (DigestTerm& term : terms) term = {Symbol{rng.next()}, rng.next()};
  return terms;
}

}  // namespace starling::test
