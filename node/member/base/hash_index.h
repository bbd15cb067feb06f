// Hash tables that grow by one bucket per insertion (linear hashing; Litwin, 1980), and that make
// no allocation per element. Neither their growth nor their destruction blocks the thread. Beyond
// the reserved size, growth copies their arrays.
#pragma once

#include <bit>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace starling::member {

// Finds the rows of the caller's array by their hashes, at 12 bytes per row.
class HashIndex {
 public:
  void reserve(std::size_t rows) {
    buckets_.reserve(rows);
    links_.reserve(rows);
  }
  std::size_t size() const { return size_; }

  // Returns a row with this hash for which matches(row) is true.
  std::optional<std::uint32_t> find(std::size_t hash, const auto& matches) const {
    for (std::uint32_t row = buckets_[bucket_of(hash)]; row != none; row = links_[row].next) {
      if (links_[row].hash == static_cast<std::uint32_t>(hash) && matches(row)) return row;
    }
    return std::nullopt;
  }
  // `row` must be absent.
  void insert(std::uint32_t row, std::size_t hash) {
    if (++size_ > buckets_.size()) add_bucket();
    if (row >= links_.size()) links_.resize(row + 1);
    links_[row].hash = static_cast<std::uint32_t>(hash);
    link(row);
  }
  // `row` must be present.
  void erase(std::uint32_t row) {
    std::uint32_t* at = &buckets_[bucket_of(links_[row].hash)];
    while (*at != row) at = &links_[*at].next;
    *at = links_[row].next;
    --size_;
  }

 private:
  static constexpr std::uint32_t none = UINT32_MAX;
  struct Link {
    std::uint32_t hash = 0, next = none;
  };

  std::size_t bucket_of(std::size_t hash) const {
    const std::size_t range = std::bit_ceil(buckets_.size()), bucket = hash & (range - 1);
    return bucket < buckets_.size() ? bucket : bucket - range / 2;
  }
  void link(std::uint32_t row) {
    links_[row].next = std::exchange(buckets_[bucket_of(links_[row].hash)], row);
  }
  void add_bucket() {
    const std::size_t split = buckets_.size() - std::bit_floor(buckets_.size());
    buckets_.push_back(none);
    for (std::uint32_t row = std::exchange(buckets_[split], none); row != none;)
      link(std::exchange(row, links_[row].next));
  }

  std::vector<std::uint32_t> buckets_{none};
  std::vector<Link> links_;  // by row
  std::size_t size_ = 0;
};

// A multiset. The low bits of the hashes must be uniform.
template <class Key, class Hash = std::hash<Key>>
class CountedSet {
 public:
  CountedSet() = default;
  explicit CountedSet(std::size_t reserved, Hash hash = {}) : hash_(hash) {
    entries_.reserve(reserved);
    index_.reserve(reserved);
  }

  std::size_t size() const { return entries_.size(); }  // counts distinct keys
  bool empty() const { return entries_.empty(); }
  bool contains(const Key& key) const { return find(key).has_value(); }

  // Returns true if the key was absent.
  bool add(const Key& key) {
    if (const auto row = find(key)) {
      ++entries_[*row].count;
      return false;
    }
    entries_.push_back({key, 1});
    index_.insert(last_row(), hash_(key));
    return true;
  }
  // Undoes one add(). Returns true if that was the last for the key.
  bool remove(const Key& key) {
    const auto row = find(key);
    if (!row || --entries_[*row].count > 0) return false;
    index_.erase(*row);
    if (*row != last_row()) {
      index_.erase(last_row());
      entries_[*row] = entries_.back();
      index_.insert(*row, hash_(entries_[*row].key));
    }
    entries_.pop_back();
    return true;
  }

 private:
  struct Entry {
    Key key;
    std::uint32_t count;
  };

  std::uint32_t last_row() const { return static_cast<std::uint32_t>(size() - 1); }
  std::optional<std::uint32_t> find(const Key& key) const {
    return index_.find(hash_(key), [&](std::uint32_t row) { return entries_[row].key == key; });
  }

  Hash hash_{};
  std::vector<Entry> entries_;
  HashIndex index_;
};

}  // namespace starling::member
