// One replica of the KV store: a last-writer-wins (LWW) map CRDT.
//
// Of two entries for a key, the one with the higher timestamp wins, then the higher writer name.
// Replicas that have seen the same entries are therefore equal, regardless of order and duplicates.
// A write gets a timestamp above every version that its writer has seen, so an entry from a fast
// clock cannot block later writes. Among concurrent writes, the later cluster time wins. If
// that time turns out to have been wrong, the map corrects its timestamps.
//
// A deleted or expired key leaves a tombstone, so that a returning member does not resurrect it.
// TTLs and tombstone lifetimes are durations on the monotonic clock, and each entry carries the
// remainder, so wall clocks do not affect them.
//
// Local writes are rejected at the limits and remote entries at twice the limits, so that members
// with different limits do not diverge. Tombstones have a separate limit and never block a write.
//
// Single-threaded. Returned views are valid until the map changes.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/base/hash.h"
#include "core/base/time.h"
#include "node/error.h"
#include "wire/sync.h"

namespace starling::kv {

// A cluster time in microseconds since 1970.
enum class Timestamp : std::uint64_t {};
constexpr std::uint64_t to_number(Timestamp timestamp) {
  return static_cast<std::uint64_t>(timestamp);
}

inline constexpr std::size_t map_key_bytes_max = 128;
inline constexpr std::size_t map_value_bytes_max = 1'000;
// Key, value and writer together, so that an entry fits in a direct message. A TTL takes 8 bytes.
inline constexpr std::size_t map_entry_bytes_max = 1'184;
// The highest valid timestamp: beyond any real clock, but too low to overflow when incremented.
inline constexpr Timestamp key_versions_max{std::uint64_t{1} << 62};
// The highest timestamp that a replica accepts at an unconfirmed `clock`. It is 73,000 years
// ahead, so no wrong clock reaches it. It rises with time, so every accepted entry can be replaced.
constexpr Timestamp timestamp_limit(Timestamp clock) {
  constexpr std::uint64_t half = to_number(key_versions_max) / 2;
  return Timestamp{half + to_number(clock) % (half / 2)};
}
// How far a timestamp may be ahead of a confirmed clock, or of any clock under a policy.
inline constexpr std::uint64_t timestamp_skew_us_max = 30'000'000;
// The longest TTL or tombstone lifetime: ten years, far from overflowing an Instant.
inline constexpr Duration lifetime_max = std::chrono::hours(87'600);

Error key_not_found(std::string_view key);
// The start of the error for a signed write that another has overtaken.
inline constexpr std::string_view outdated_write_text =
    "the signed write is not newer than the entry";

struct MapEntry {
  std::string_view key;
  std::string_view value;   // empty when deleted
  std::string_view writer;  // the member's name
  Timestamp timestamp{};
  bool deleted = false;
  // The time until a value expires or a tombstone is dropped. Zero: the value does not expire, or
  // the receiver chooses the tombstone's lifetime. It is not part of the entry's identity.
  Duration lifetime{};
  friend bool operator==(const MapEntry& a, const MapEntry& b) {
    return a.key == b.key && a.value == b.value && a.writer == b.writer &&
           a.timestamp == b.timestamp && a.deleted == b.deleted;
  }
};
// Whether `a` supersedes `b`, which has the same key. Compares timestamps, then writers, then the
// deleted flag and the value. An expired entry is a tombstone with the same timestamp and writer. A
// member that lost its map and had its clock set back can reuse a timestamp for another value.
bool wins(const MapEntry& a, const MapEntry& b);

// The hash that orders keys for anti-entropy.
std::uint64_t number_of(std::string_view key);

// The map keeps a checksum (wire/sync.h) for each value of the first byte of that hash.
inline constexpr std::size_t map_parts = 256;
using MapParts = std::array<std::uint64_t, map_parts>;
constexpr std::size_t part_of_map(std::uint64_t number) {
  return static_cast<std::size_t>(number >> 56);
}

class LwwMap {
 public:
  struct Limits {
    std::size_t keys_max = 4096;                   // live keys
    std::size_t bytes_max = std::size_t{1} << 20;  // live keys, their values and writer names
    Duration tombstone_lifetime = std::chrono::hours(24);
    // At this many tombstones, a new one evicts the one with the lowest timestamp.
    std::size_t tombstones_max = 16'384;
  };
  explicit LwwMap(Limits limits) : limits_(limits) {}
  LwwMap(const LwwMap&) = delete;
  LwwMap& operator=(const LwwMap&) = delete;

  struct Write {
    std::string_view key;
    std::string_view value;
    std::string_view writer;
    bool deletes = false;  // the value and the TTL are then ignored
    Duration ttl{};        // zero: the key does not expire
    // If not zero, the client has signed this timestamp. It must exceed the key's current one, and
    // a delete's `ttl` is the lifetime of its tombstone.
    Timestamp timestamp{};
  };
  // Applies a local write at cluster time `clock`, and returns the new entry.
  std::expected<MapEntry, Error> write(const Write& write, Timestamp clock);

  // A signed timestamp cannot be corrected. While a time is set here, an entry from its future
  // yields to any version that was written after the entry arrived. `clock` is the time at now().
  void set_verified_time(std::optional<Timestamp> clock) { verified_time_ = clock; }

  enum class Merged : std::uint8_t {
    stored,   // the entry was stored
    known,    // already present, superseded, or a tombstone that would be evicted first
    refused,  // the map is full
  };
  // Merges a remote entry, which must respect the size limits above.
  Merged merge(const MapEntry& entry);

  // Records that this member has written the key's entry at or before `at`, in an earlier run.
  void mark_written(std::string_view key, Instant at);
  struct Correction {
    Timestamp clock{};          // the new time, at now()
    bool confirmed = false;     // otherwise only the doubtful writes change
    Instant doubtful_from{};    // local writes since then may have been ahead or behind
    std::uint64_t fast_us = 0;  // by how much the clock has been ahead of the new time
    bool went_forward = false;  // so an earlier correction may have been the mistake
    Timestamp restart{};        // of all replicas, which has hidden the error; else zero
    bool only_local = false;    // other entries may be signed
  };
  // Gives each local write whose timestamp was wrong its true time. Moves other entries from the
  // future back by `fast_us`, or else to `restart`, or else below all real times, so that the
  // corrected copy of a peer wins. No entry falls below the one that it has replaced, unless that
  // was from the future too. Calls on_corrected(entry, is_local) for each. Takes linear time.
  void correct(const Correction& correction,
               const std::function<void(const MapEntry&, bool)>& on_corrected);

  // The past of a key. A file keeps it, because a later run may correct the time, or find that a
  // correction was the mistake.
  struct Past {
    static constexpr std::size_t versions_max = 8;
    // The highest timestamps that were replaced or lowered, in descending order; then zeros.
    std::array<Timestamp, versions_max> versions{};
    Timestamp lowered_from{};  // the entry's timestamp before correct() lowered it; else zero

    bool has(Timestamp version) const;
    void add(Timestamp version);
  };
  // The key must have an entry.
  const Past& past(std::string_view key) const { return entries_.find(key)->second.past; }
  // Marks the entry as one from an earlier run, with this past.
  void set_past(std::string_view key, const Past& past);

  // Sets the time from which lifetimes count. Drops the tombstones that are due, and replaces each
  // expired value with a tombstone, which it passes to `on_expired`.
  void advance(Instant now, const std::function<void(const MapEntry&)>& on_expired);
  Instant now() const { return now_; }
  Instant next_deadline() const {
    return by_deadline_.empty() ? Instant::max() : by_deadline_.begin()->first;
  }

  // Also returns tombstones.
  std::optional<MapEntry> find(std::string_view key) const;
  // Returns the timestamp that a signed write of the key should exceed; zero if it has no entry. It
  // rises slowly, so that the writes that replace one entry from a fast clock keep their order.
  Timestamp version(std::string_view key) const;
  // Visits, in key order, at most `count` live entries whose keys have this prefix and follow
  // `after`.
  template <class Visit>
  void list(std::string_view prefix, Visit visit, std::string_view after = {},
            std::size_t count = SIZE_MAX) const {
    auto at = after < prefix ? entries_.lower_bound(prefix) : entries_.upper_bound(after);
    for (; at != entries_.end() && count > 0 && at->first.starts_with(prefix); ++at) {
      if (at->second.deleted) continue;
      visit(view(*at));
      --count;
    }
  }
  struct Sum {
    std::int64_t total = 0;   // saturates
    std::size_t numbers = 0;  // values that are integers
    std::size_t others = 0;   // values that are not
    friend bool operator==(const Sum&, const Sum&) = default;
  };
  Sum sum(std::string_view prefix) const;

  const Limits& limits() const { return limits_; }
  std::size_t keys() const { return entries_.size() - tombstones(); }  // live keys
  std::size_t bytes() const { return bytes_; }                         // see Limits::bytes_max
  std::size_t tombstones() const { return tombstones_.size(); }
  std::uint64_t tombstones_evicted() const { return tombstones_evicted_; }

  const MapParts& parts() const { return parts_; }
  // The sum of all parts; zero if the map is empty.
  std::uint64_t total() const { return total_; }
  // Calls visit(hash, term, entry) for the entries and tombstones in a range of hashes, in that
  // order, until it returns false.
  template <class Visit>
  void scan(KeyRange range, Visit visit) const {
    for (auto at = by_number_.lower_bound(range.first);
         at != by_number_.end() && at->first <= range.last; ++at) {
      if (!visit(at->first, at->second->second.print, view(*at->second))) return;
    }
  }
  // Visits all entries and tombstones.
  template <class Visit>
  void for_each(Visit visit) const {
    for (const Entries::value_type& stored : entries_) visit(view(stored));
  }

 private:
  struct Stored {
    std::string value;
    std::string writer;
    Timestamp timestamp{};
    bool deleted = false;
    std::uint64_t print = 0;
    Instant deadline = Instant::max();
    // For correct().
    Instant written_at = Instant::min();  // of a local write that is not signed
    Timestamp replaced{};                 // of the key's previous entry
    Past past = {};
    std::optional<Instant> stored_at = {};  // unless that was in an earlier run
  };
  using Entries = std::map<std::string, Stored, std::less<>>;

  MapEntry view(const Entries::value_type& stored) const {
    const Instant deadline = stored.second.deadline;
    return {.key = stored.first,
            .value = stored.second.value,
            .writer = stored.second.writer,
            .timestamp = stored.second.timestamp,
            .deleted = stored.second.deleted,
            .lifetime = deadline == Instant::max() ? Duration{} : deadline - now_};
  }
  // Returns why `entry` cannot replace `old` within `factor` times the limits, or "".
  std::string space_error(Entries::const_iterator old, const MapEntry& entry,
                          std::size_t factor) const;
  std::uint64_t stored_for_us(const Stored& entry) const;
  std::uint64_t aged_timestamp(const Stored& entry) const;
  bool yields(const Stored& entry, Timestamp version) const;
  Timestamp tombstone_floor(Timestamp clock) const;
  std::uint64_t corrected_timestamp(const Stored& entry, const Correction& correction) const;
  void set_timestamp(Entries::value_type& stored, Timestamp timestamp);
  void erase(std::string_view key);
  MapEntry put(Entries::iterator old, const MapEntry& entry);
  void count_in(std::uint64_t number, const Entries::value_type& stored);
  void count_out(std::uint64_t number, const Entries::value_type& stored);

  Limits limits_;
  Entries entries_;
  std::multimap<std::uint64_t, Entries::const_iterator> by_number_;
  // The views refer to the keys of entries_.
  std::set<std::pair<Instant, std::string_view>> by_deadline_;
  std::set<std::pair<Timestamp, std::string_view>> tombstones_;
  Instant now_{};
  std::optional<Timestamp> verified_time_;
  MapParts parts_{};
  std::uint64_t total_ = 0;
  std::size_t bytes_ = 0;
  std::uint64_t tombstones_evicted_ = 0;
};

}  // namespace starling::kv
