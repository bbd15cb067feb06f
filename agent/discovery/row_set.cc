#include "agent/discovery/row_set.h"

#include <algorithm>
#include <bit>
#include <span>
#include <unordered_set>
#include <utility>

#include "core/base/hash.h"

namespace starling::agent {
namespace {

constexpr std::size_t word_bits = 64;
// Size of one list entry in bits.
constexpr std::size_t list_row_bits = 32;

std::uint64_t rank_of(std::uint32_t number, std::uint64_t key) {
  return hash_bytes(std::as_bytes(std::span(&number, 1)), key);
}

}  // namespace

void RowSet::insert(Row row) {
  if (!bits_.empty()) {
    const std::size_t word = row / word_bits;
    if (word >= bits_.size()) bits_.resize(word + 1);
    const std::uint64_t bit = std::uint64_t{1} << row % word_bits;
    size_ += (bits_[word] & bit) == 0 ? 1 : 0;
    bits_[word] |= bit;
  } else {
    const auto at = std::ranges::lower_bound(list_, row);
    if (at != list_.end() && *at == row) return;
    list_.insert(at, row);
    ++size_;
  }
  convert_if_smaller();
}

void RowSet::erase(Row row) {
  if (!contains(row)) return;
  --size_;
  if (bits_.empty()) {
    list_.erase(std::ranges::lower_bound(list_, row));
  } else {
    bits_[row / word_bits] &= ~(std::uint64_t{1} << row % word_bits);
  }
  convert_if_smaller();
}

bool RowSet::contains(Row row) const {
  if (bits_.empty()) return std::ranges::binary_search(list_, row);
  return row / word_bits < bits_.size() && (bits_[row / word_bits] >> row % word_bits & 1) != 0;
}

std::optional<RowSet::Row> RowSet::next(Row row) const {
  if (bits_.empty()) {
    const auto at = std::ranges::lower_bound(list_, row);
    return at == list_.end() ? std::nullopt : std::optional(*at);
  }
  std::size_t word = row / word_bits;
  if (word >= bits_.size()) return std::nullopt;
  std::uint64_t rest = bits_[word] >> row % word_bits << row % word_bits;
  while (rest == 0) {
    if (++word == bits_.size()) return std::nullopt;
    rest = bits_[word];
  }
  return static_cast<Row>(word * word_bits + static_cast<std::size_t>(std::countr_zero(rest)));
}

RowSet::Row RowSet::rows_end() const {
  if (size_ == 0) return 0;
  return bits_.empty() ? list_.back() + 1 : static_cast<Row>(bits_.size() * word_bits);
}

// A power of two rarely changes as the set grows, so each key keeps sampling the same rows.
std::uint64_t RowSet::sample_range() const {
  return std::bit_ceil(std::uint64_t{rows_end()});
}

// Hysteresis of a factor of two keeps a set of fluctuating size from converting back and forth.
void RowSet::convert_if_smaller() {
  if (bits_.empty()) {
    if (size_ < word_bits || size_ * list_row_bits < rows_end()) return;
    std::vector<std::uint64_t> bits(rows_end() / word_bits + 1);
    for (const Row row : list_) bits[row / word_bits] |= std::uint64_t{1} << row % word_bits;
    bits_ = std::move(bits);
    list_ = {};
  } else if (size_ * list_row_bits * 2 < rows_end() || size_ == 0) {
    list_ = all();
    bits_ = {};
  }
}

std::vector<RowSet::Row> RowSet::all() const {
  if (bits_.empty()) return list_;
  std::vector<Row> rows;
  rows.reserve(size_);
  for (auto row = next(0); row; row = next(*row + 1)) rows.push_back(*row);
  return rows;
}

std::vector<RowSet::Row> RowSet::choose(std::size_t limit, std::uint64_t key) const {
  if (size_ <= ranked_max || size_ / 2 <= limit) return ranked(limit, key);
  return limit * sample_range() / size_ < size_ ? sampled(limit, key) : ranked(limit, key);
}

// Rendezvous hashing: a row's rank for a key does not depend on the other rows.
std::vector<RowSet::Row> RowSet::ranked(std::size_t limit, std::uint64_t key) const {
  std::vector<std::pair<std::uint64_t, Row>> ranks;
  ranks.reserve(size_);
  for (const Row row : all()) ranks.emplace_back(rank_of(row, key), row);
  const std::size_t chosen = std::min(limit, ranks.size());
  std::ranges::partial_sort(ranks, ranks.begin() + static_cast<std::ptrdiff_t>(chosen));
  std::vector<Row> rows;
  rows.reserve(chosen);
  for (std::size_t i = 0; i < chosen; ++i) rows.push_back(ranks[i].second);
  return rows;
}

// Rejection sampling: generates row numbers from the key and keeps those that are in the set.
// Rounding a miss up to the next row in the set would be biased toward rows that follow large gaps.
std::vector<RowSet::Row> RowSet::sampled(std::size_t limit, std::uint64_t key) const {
  constexpr std::uint64_t spare = 16;  // multiple of the expected number of samples
  const std::uint64_t span = sample_range(), samples = spare * limit * span / size_;
  std::vector<Row> rows;
  std::unordered_set<Row> seen;
  for (std::uint32_t i = 0; i < samples && rows.size() < limit; ++i) {
    const auto row = static_cast<Row>(rank_of(i, key) % span);
    if (contains(row) && seen.insert(row).second) rows.push_back(row);
  }
  return rows;
}

}  // namespace starling::agent
