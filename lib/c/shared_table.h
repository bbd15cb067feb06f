// SharedTable: a copy of the member states reported to the application, readable without locks.
//
// The thread that reads the engine's events is the only writer; any number of threads may read.
// Each row is a seqlock: a reader retries if the row changed during the read, so it never sees a
// torn row. The table is stored in the caller's memory. It has one row per member index, and a
// circular change log with at least as many entries. If a reader lags by more than half the log's
// length, it scans all rows that were ever used instead.
#pragma once

#include <starling/members.h>

#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <span>

#include "core/base/arena.h"

namespace starling {

class SharedTable {
 public:
  SharedTable(Arena& arena, std::uint32_t index_limit)
      : rows_(arena.make_zeroed<Row>(index_limit)),
        changed_(arena.make_zeroed<std::uint32_t>(std::bit_ceil(index_limit))) {}
  static std::size_t footprint(std::uint32_t index_limit) {
    Footprint sum;
    sum.make_zeroed<Row>(index_limit);
    sum.make_zeroed<std::uint32_t>(std::bit_ceil(index_limit));
    return sum.total();
  }

  std::uint32_t index_limit() const { return static_cast<std::uint32_t>(rows_.size()); }

  // Updates a row and logs the change. Writer thread only. Ignores an index that is out of range.
  void set(std::uint32_t index, starling_state state, const starling_address& address) {
    if (index >= rows_.size()) return;
    const std::uint64_t change = changes_.load(std::memory_order_relaxed) + 1;
    Words words{};
    std::memcpy(words.data(), &address, sizeof address);
    words[3] = static_cast<std::uint64_t>(state);
    Row& row = rows_[index];
    const std::uint32_t version = row.version;
    shared(row.version).store(version + 1, std::memory_order_relaxed);
    // Release stores ensure that a reader that sees a new word also sees the odd version.
    for (std::size_t i = 0; i < words.size(); ++i) {
      shared(row.words[i]).store(words[i], std::memory_order_release);
    }
    shared(row.version).store(version + 2, std::memory_order_release);
    shared(changed_[change % changed_.size()]).store(index, std::memory_order_release);
    if (index >= used_end_.load(std::memory_order_relaxed)) {
      used_end_.store(index + 1, std::memory_order_relaxed);
    }
    // Pairs with the acquire loads in changes().
    changes_.store(change, std::memory_order_release);
  }

  // Copies a row to `out`. Returns false if no member has this index.
  bool read(std::uint32_t index, starling_member_info& out) const {
    out = {};
    if (index >= rows_.size()) return false;
    Row& row = rows_[index];
    Words words;
    std::uint32_t before = 0, after = 0;
    do {
      before = shared(row.version).load(std::memory_order_acquire);
      for (std::size_t i = 0; i < words.size(); ++i) {
        words[i] = shared(row.words[i]).load(std::memory_order_acquire);
      }
      after = shared(row.version).load(std::memory_order_relaxed);
    } while (before != after || before % 2 != 0);
    out.member_index = index;
    std::memcpy(&out.address, words.data(), sizeof out.address);
    out.state = static_cast<starling_state>(words[3]);
    return out.state != STARLING_STATE_NONE;
  }

  // Copies the rows changed since `cursor` to `out`, advances `cursor`, and returns the count.
  std::size_t changes(starling_cursor& cursor, std::span<starling_member_info> out) const {
    std::size_t count = 0;
    while (count < out.size()) {
      const std::uint64_t latest = changes_.load(std::memory_order_acquire);
      if (cursor.all == 0 && latest - cursor.change > changed_.size() / 2) {
        cursor = {.change = latest, .next = 0, .all = 1};
      }
      if (cursor.all != 0) {
        // The full scan includes reaped members, because the reader may not have seen their
        // removal.
        if (cursor.next < used_end_.load(std::memory_order_relaxed)) {
          Row& row = rows_[cursor.next];
          const bool ever_used = shared(row.version).load(std::memory_order_relaxed) != 0;
          read(cursor.next++, out[count]);
          count += ever_used;
          continue;
        }
        cursor.all = 0;
      }
      if (cursor.change == latest) break;
      const std::uint32_t index =
          shared(changed_[(cursor.change + 1) % changed_.size()]).load(std::memory_order_acquire);
      // The log entry may have been overwritten; the next iteration then starts a full scan.
      if (changes_.load(std::memory_order_acquire) - cursor.change >= changed_.size()) continue;
      ++cursor.change;
      read(index, out[count]);
      ++count;
    }
    return count;
  }

 private:
  using Words = std::array<std::uint64_t, 4>;
  static_assert(sizeof(starling_address) == 3 * sizeof(std::uint64_t));
  struct Row {
    std::uint32_t version;  // odd during a write
    Words words;
  };
  template <class T>
  static std::atomic_ref<T> shared(T& value) {
    return std::atomic_ref<T>(value);
  }

  std::span<Row> rows_;
  std::span<std::uint32_t> changed_;  // change log: a ring of member indexes
  std::atomic<std::uint64_t> changes_{0};
  std::atomic<std::uint32_t> used_end_{0};  // one past the highest index used so far
};

}  // namespace starling
