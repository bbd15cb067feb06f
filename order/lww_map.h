// One replica of the KV store: a last-writer-wins (LWW) map CRDT.
//
// Of two entries for a key, the one with the higher timestamp wins, then the higher writer name.
// Replicas that have seen the same entries are therefore equal, regardless of order and duplicates.
// A write gets a timestamp above every version that its writer has seen, so an entry from a fast
// clock cannot block later writes. Among concurrent writes, the later wall clock wins.
//
// Tombstones are kept for a day, so that a returning member does not resurrect deleted keys. Local
// writes are rejected at the limits and remote entries at twice the limits, so that members with
// different limits do not diverge.
//
// Single-threaded. Returned views are valid until the map changes.
#pragma once

#include <expected>
#include <map>
#include <optional>
#include <string>

#include "core/base/hash.h"
#include "wire/stamp.h"

namespace starling::order {

inline constexpr std::size_t map_key_bytes_max = 128;
inline constexpr std::size_t map_value_bytes_max = 1'000;
// Key, value and writer together, so that an entry fits in a direct message.
inline constexpr std::size_t map_entry_bytes_max = 1'184;
// The highest valid timestamp: beyond any real clock, but too low to overflow when incremented.
inline constexpr Hlc key_versions_max{std::uint64_t{1} << 62};
// The lifetime of a tombstone, in microseconds.
inline constexpr std::uint64_t map_deleted_us = 24ULL * 3600 * 1'000'000;

struct MapEntry {
  std::string_view key;
  std::string_view value;   // empty when deleted
  std::string_view writer;  // the member's name
  Hlc hlc{};
  bool deleted = false;
  friend bool operator==(const MapEntry&, const MapEntry&) = default;
};
// Whether `a` supersedes `b`, which has the same key. Compares timestamps, then writers, then the
// deleted flag and the value. The last two are needed because a member that lost its map and had
// its clock set back can reuse a timestamp.
bool wins(const MapEntry& a, const MapEntry& b);

// The hash that orders keys for anti-entropy. On a collision (about 1 in 10^18), anti-entropy may
// miss one of the keys; pushed updates are unaffected.
enum class KeyNumber : std::uint64_t {};
constexpr std::uint64_t to_number(KeyNumber number) {
  return static_cast<std::uint64_t>(number);
}
KeyNumber number_of(std::string_view key);

// The summary of an entry.
struct KeyVersion {
  KeyNumber number{};
  Hlc hlc{};
  std::uint32_t print = 0;  // fingerprint of the whole entry
  friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};

// Anti-entropy splits the entries into parts by the top bits of the key hash. Each part has a
// checksum.
inline constexpr std::size_t map_parts = 64;
using MapParts = std::array<std::uint64_t, map_parts>;
struct KeyRange {
  KeyNumber from{};
  KeyNumber to{};  // inclusive
};
KeyRange range_of_part(std::size_t part);

class LwwMap {
 public:
  struct Limits {
    std::size_t keys_max = 4096;
    std::size_t bytes_max = std::size_t{1} << 20;  // keys, values and writer names
  };
  explicit LwwMap(Limits limits) : limits_(limits) {}
  LwwMap(const LwwMap&) = delete;
  LwwMap& operator=(const LwwMap&) = delete;

  struct Write {
    std::string_view key;
    std::string_view value;
    std::string_view writer;
    bool deletes = false;  // the value is then ignored
  };
  // Applies a local write at wall clock time `now`. Returns the new entry or a user-facing error.
  std::expected<MapEntry, std::string> write(const Write& write, Hlc now);

  enum class Merged : std::uint8_t {
    stored,   // the entry was stored
    known,    // already present, superseded, or an expired tombstone
    refused,  // the map is full
  };
  // Merges a remote entry, which must respect the size limits above.
  Merged merge(const MapEntry& entry, Hlc now);

  // Also returns tombstones.
  std::optional<MapEntry> find(std::string_view key) const;
  // Visits the live entries with this prefix, in key order.
  template <class Visit>
  void list(std::string_view prefix, Visit visit) const {
    for (auto at = entries_.lower_bound(prefix); at != entries_.end(); ++at) {
      if (!at->first.starts_with(prefix)) return;
      if (!at->second.deleted) visit(view(*at));
    }
  }
  struct Sum {
    std::int64_t total = 0;   // saturates
    std::size_t numbers = 0;  // values that are integers
    std::size_t others = 0;   // values that are not
    friend bool operator==(const Sum&, const Sum&) = default;
  };
  Sum sum(std::string_view prefix) const;

  // Drops tombstones older than a day.
  void forget_deleted(Hlc now);

  std::size_t keys() const { return entries_.size(); }  // including tombstones
  std::size_t deleted() const { return deleted_; }
  std::size_t bytes() const { return bytes_; }
  // Whether a maximum-size remote entry for a new key would be accepted.
  bool has_space() const {
    return keys() < 2 * limits_.keys_max && bytes_ + map_entry_bytes_max <= 2 * limits_.bytes_max;
  }

  const MapParts& parts() const { return parts_; }
  // The sum of all parts; zero if the map is empty.
  std::uint64_t total() const { return total_; }
  // Visits all entries in the hash range, including tombstones, in hash order.
  template <class Visit>
  void visit(KeyRange range, Visit visit) const {
    for (auto at = by_number_.lower_bound(range.from);
         at != by_number_.end() && at->first <= range.to; ++at) {
      visit(short_of(at->first, at->second->second), view(*at->second));
    }
  }

 private:
  struct Stored {
    std::string value;
    std::string writer;
    Hlc hlc{};
    bool deleted = false;
    std::uint64_t print = 0;
  };
  using Entries = std::map<std::string, Stored, std::less<>>;

  static MapEntry view(const Entries::value_type& stored) {
    return {.key = stored.first,
            .value = stored.second.value,
            .writer = stored.second.writer,
            .hlc = stored.second.hlc,
            .deleted = stored.second.deleted};
  }
  static KeyVersion short_of(KeyNumber number, const Stored& stored) {
    return {number, stored.hlc, static_cast<std::uint32_t>(stored.print)};
  }
  MapEntry put(Entries::iterator old, const MapEntry& entry);
  void count_in(KeyNumber number, const Entries::value_type& stored);
  void count_out(KeyNumber number, const Entries::value_type& stored);

  Limits limits_;
  Entries entries_;
  std::multimap<KeyNumber, Entries::const_iterator> by_number_;
  MapParts parts_{};
  std::uint64_t total_ = 0;
  std::size_t bytes_ = 0;
  std::size_t deleted_ = 0;
};

}  // namespace starling::order
