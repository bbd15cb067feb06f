// DigestSum: a read-only view of the sum of all shards' digest tables, usable while they change.
//
// It provides the root, bucket sums and coded symbols of the union of all rows, as if one table
// held them (digest_table.h). It caches nothing: each call reads the tables. Different shards may
// be read at different instants, which is equivalent to one shard's change happening slightly
// earlier. The coded symbols of each shard are a consistent snapshot. With one shard, the view
// equals that shard's table. Value type; usable on any shard's thread.
#pragma once

#include "core/digest/digest_table.h"

namespace starling {

class DigestSum {
 public:
  // Requires at least one table. All tables must have the same key and number of coded symbols. The
  // span and the tables must outlive this object. `own` is the table that only the calling thread
  // modifies, if any. It is read with vector loads; the others need atomic loads.
  explicit DigestSum(std::span<const DigestTable* const> tables, const DigestTable* own = nullptr)
      : tables_(tables), own_(own) {
    CHECK(!tables.empty());
  }

  const DigestKey& key() const { return tables_.front()->key(); }
  const DigestKernels& kernels() const { return tables_.front()->kernels(); }
  Root root() const;
  std::uint32_t count() const { return root().count; }
  // Sum of the weights in `buckets` buckets from `first` on.
  std::uint64_t sum(Bucket first, std::uint32_t buckets) const;

  // Combines adjacent buckets into 2^log2 equal groups, with log2 from 0 to 12, and fills `out`
  // with one byte of each group's sum, starting at `first_group`. `byte` is 0 (lowest) to 7.
  void fold(std::uint32_t log2, std::uint32_t first_group, std::uint32_t byte,
            std::span<std::uint8_t> out) const;

  // Returns the number of coded symbols, or 0 while those of any table are incomplete.
  std::uint32_t coded_symbols() const;
  // Copies the coded symbols from index `first` on and returns the root of the rows they encode. If
  // rows change continuously the copy may be inconsistent; the peer's decoder then finds a
  // contradiction or decodes nothing.
  Root copy_coded_symbols(std::uint32_t first, std::span<CodedSymbol> out) const;

 private:
  void sum_groups(std::size_t first_group, std::uint32_t group, std::span<std::uint64_t> out) const;

  std::span<const DigestTable* const> tables_;
  const DigestTable* own_;
};

}  // namespace starling
