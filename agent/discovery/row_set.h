// RowSet: a set of row numbers of the MembersMirror, stored as a sorted list or as a bitmap,
// whichever is smaller.
//
// A set of a million rows takes 125 KB; a set of ten takes 40 bytes. An insertion costs one lookup
// and moves at most 125 KB. Value type; control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace starling::agent {

class RowSet {
 public:
  using Row = std::uint32_t;
  // Above this size, choose() may sample instead of ranking every row.
  static constexpr std::size_t ranked_max = 4096;

  void insert(Row row);
  void erase(Row row);
  bool contains(Row row) const;
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  // Returns the first row at or after `row`.
  std::optional<Row> next(Row row) const;

  // Returns up to `limit` rows in an order that depends only on `key`. A key keeps selecting the
  // same rows while they remain in the set, and each removed row is replaced by one other.
  // Different keys select different rows.
  std::vector<Row> choose(std::size_t limit, std::uint64_t key) const;

 private:
  std::vector<Row> ranked(std::size_t limit, std::uint64_t key) const;
  std::vector<Row> sampled(std::size_t limit, std::uint64_t key) const;
  void convert_if_smaller();  // switches to the smaller representation
  Row rows_end() const;       // an upper bound of all rows in the set
  // The range that sampled() picks from: rows_end() rounded up to a power of two.
  std::uint64_t sample_range() const;
  std::vector<Row> all() const;

  std::vector<Row> list_;
  std::vector<std::uint64_t> bits_;  // empty while list_ is in use
  std::size_t size_ = 0;
};

}  // namespace starling::agent
