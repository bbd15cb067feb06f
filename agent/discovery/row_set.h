// A set of rows of the member mirror: a sorted list, or a bit for each row where that is smaller.
//
// A million members with one role take 125 KB, ten among a million take 40 bytes. A value, control
// thread only. An insertion costs a look-up, and moves 125 KB at the most.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace starling::agent {

class RowSet {
 public:
  using Row = std::uint32_t;
  // Out of larger sets a choice is made without looking at every row.
  static constexpr std::size_t ranked_max = 4096;

  void insert(Row row);
  void erase(Row row);
  bool contains(Row row) const;
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  // The first one from `row` on.
  std::optional<Row> next(Row row) const;

  // At most `most` of them in an order that depends on `key` alone: for one key the same rows while
  // they are in the set, each gap filled by one other; for another key others.
  std::vector<Row> choose(std::size_t most, std::uint64_t key) const;

 private:
  std::vector<Row> ranked(std::size_t most, std::uint64_t key) const;
  std::vector<Row> sampled(std::size_t most, std::uint64_t key) const;
  void settle();         // in the smaller form
  Row rows_end() const;  // above every row that is in the set
  // What sampled() draws from: the power of two that holds all rows.
  std::uint64_t places() const;
  std::vector<Row> all() const;

  std::vector<Row> list_;
  std::vector<std::uint64_t> bits_;  // empty: list_ has them
  std::size_t size_ = 0;
};

}  // namespace starling::agent
