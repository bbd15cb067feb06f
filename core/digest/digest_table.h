// DigestTable: an incrementally updated digest of a set of member rows.
//
// For each of the 4096 buckets it stores the row count and the sum of the row weights modulo 2^64.
// It also stores a prefix of the coded symbols that encode the rows' source symbols (rateless.h).
// Tables with the same rows are equal. The sums and coded symbols of several tables add up to those
// of the union, so each shard keeps its own table (digest_sum.h adds them). Weights are added
// rather than XORed so that a duplicate does not cancel out. The weights are keyed (symbol.h).
//
// Only the owning shard's thread modifies a table. Other shards of the node may concurrently call
// the functions labeled "Any thread".
#pragma once

#include <atomic>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/bucket_array.h"
#include "core/digest/kernels.h"
#include "core/digest/rateless.h"
#include "core/digest/symbol.h"

namespace starling {

// Summary of a table. Equal sums and counts imply equal rows, except with probability 2^-64.
struct Root {
  std::uint64_t sum = 0;
  std::uint32_t count = 0;
  friend bool operator==(const Root&, const Root&) = default;
};

class DigestTable {
 public:
  // 65536 coded symbols can decode a difference of about 24000 rows.
  static constexpr std::uint32_t coded_symbols_limit = 65'536;

  // `coded_symbols` is the number of coded symbols to store, from 0 to coded_symbols_limit. The
  // cost of a row change grows with its logarithm: a change updates about 15 of 4096 coded symbols.
  // With the sparse layout, no other thread may call sum().
  DigestTable(Arena& arena, const DigestKey& key, std::uint32_t coded_symbols,
              const DigestKernels& kernels = fastest_digest_kernels(),
              BucketLayout layout = BucketLayout::dense);
  static std::size_t footprint(std::uint32_t coded_symbols,
                               BucketLayout layout = BucketLayout::dense);
  DigestTable(const DigestTable&) = delete;
  DigestTable& operator=(const DigestTable&) = delete;

  const DigestKey& key() const { return key_; }
  const DigestKernels& kernels() const { return kernels_; }

  // Whether a change also updates the coded symbols, or only the sums.
  enum class InCodedSymbols : bool { no, yes };
  void add(const DigestTerm& term, InCodedSymbols coded_symbols = InCodedSymbols::yes);
  // The term must have been added before.
  void remove(const DigestTerm& term, InCodedSymbols coded_symbols = InCodedSymbols::yes);
  void replace(const DigestTerm& before, const DigestTerm& after,
               InCodedSymbols coded_symbols = InCodedSymbols::yes);
  // Prefetches the bucket that a change of this member's row writes. For batch processing.
  void prefetch(NameHash hash) const {
    if (sums().empty()) return;
    prefetch_to_write(&sums_.dense()[to_number(bucket_of(hash))]);
    prefetch_to_write(&counts_.dense()[to_number(bucket_of(hash))]);
  }
  // Faster than repeated add() if the table has coded symbols.
  void add_all(std::span<const DigestTerm> terms);

  // Coded symbols cost many times more to maintain than the sums, and only exchanges between
  // differing tables read them. The owner may drop them, after which readers see none. To rebuild
  // them, the owner passes the terms of all rows to add_to_coded_symbols() in batches and then
  // calls complete_coded_symbols().
  void drop_coded_symbols();
  void add_to_coded_symbols(std::span<const DigestTerm> terms);
  void complete_coded_symbols() {
    // Pairs with the acquire load in coded_symbols_held().
    coded_symbols_complete_.store(true, std::memory_order_release);
  }

  void clear();
  // Sets a new key and clears the table, because the key determines every row's term.
  void rekey(const DigestKey& key);

  // Any thread. During a row change, the sum and the count may be from different instants.
  Root root() const {
    // Each pairs with the release store in put_root().
    return {root_sum_.load(std::memory_order_acquire), root_count_.load(std::memory_order_acquire)};
  }
  std::uint32_t count() const { return root().count; }
  std::uint32_t count(Bucket bucket) const { return counts_.get(to_number(bucket)); }
  // The sum of the weights in each bucket. Empty with the sparse layout.
  std::span<const std::uint64_t> sums() const { return sums_.dense(); }
  // Any thread. Sum of the weights in `buckets` buckets from `first` on.
  std::uint64_t sum(Bucket first, std::uint32_t buckets) const;

  std::span<const CodedSymbol> coded_symbols() const { return coded_symbols_; }
  // Any thread. Returns the number of coded symbols, or 0 while they are incomplete.
  std::uint32_t coded_symbols_held() const {
    // Pairs with the release store in complete_coded_symbols().
    const bool complete = coded_symbols_complete_.load(std::memory_order_acquire);
    return complete ? static_cast<std::uint32_t>(coded_symbols_.size()) : 0;
  }
  // Any thread. Adds the coded symbols from index `first` on to `out`, and this table's root to
  // `root`. Returns false if a row changed concurrently; the added values may then be inconsistent.
  bool sum_coded_symbols_into(std::uint32_t first, std::span<CodedSymbol> out, Root& root) const;

 private:
  // The write guard of a seqlock. A reader whose read overlaps the lifetime of a Change detects
  // that its copy may be inconsistent.
  class Change;

  void put_root(const Root& root) {
    // Each pairs with the acquire load in root().
    root_sum_.store(root.sum, std::memory_order_release);
    root_count_.store(root.count, std::memory_order_release);
  }
  void add_to_leaf(const DigestTerm& term);
  void remove_from_leaf(const DigestTerm& term);
  void accumulate_all(std::span<const DigestTerm> terms);
  void clear_coded_symbols();

  DigestKey key_;
  const DigestKernels& kernels_;
  BucketArray<std::uint64_t> sums_;
  BucketArray<std::uint32_t> counts_;
  std::span<CodedSymbol> coded_symbols_;
  std::atomic<std::uint64_t> root_sum_{0};
  std::atomic<std::uint32_t> root_count_{0};
  std::atomic<bool> coded_symbols_complete_{true};
  // Odd while a row changes; see digest_table.cc.
  std::atomic<std::uint32_t> version_{0};
};

}  // namespace starling
