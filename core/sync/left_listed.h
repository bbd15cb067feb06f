// LeftListed holds names that a push/pull state lists as left and that have no row on this node.
//
// Serf's state lists left members before their status times, so a merge must remember the names
// briefly. This is a small open-addressing table. A name that does not fit is dropped, and its
// member counts as joined until its leave intent arrives. Owned by SyncState.
#pragma once

#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"

namespace starling {

class LeftListed {
 public:
  static constexpr std::size_t table_size = 4096;

  explicit LeftListed(Arena& arena) : entries_(arena.make_zeroed<Entry>(table_size)) {}
  static std::size_t footprint() { return table_size * sizeof(Entry); }

  // `merge` identifies the merge and is never 0. Entries of other merges are overwritten.
  void add(std::uint32_t merge, NameHash hash) {
    for (std::size_t step = 0; step < steps_max; ++step) {
      Entry& entry = at(hash, step);
      if (entry.merge == merge && entry.hash != hash) continue;
      entry = {hash, merge};
      return;
    }
  }
  bool contains(std::uint32_t merge, NameHash hash) const {
    for (std::size_t step = 0; step < steps_max; ++step) {
      const Entry& entry = at(hash, step);
      if (entry.merge == merge && entry.hash == hash) return true;
    }
    return false;
  }

 private:
  static constexpr std::size_t steps_max = 8;
  struct Entry {
    NameHash hash{};
    std::uint32_t merge = 0;
  };
  Entry& at(NameHash hash, std::size_t step) const {
    return entries_[(static_cast<std::size_t>(to_number(hash)) + step) % table_size];
  }
  std::span<Entry> entries_;
};

}  // namespace starling
