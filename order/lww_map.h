// The shared map: small settings that every member holds. This is one member's copy.
//
// Of two entries of a key the greater one stays, by mark, then by the writer's name. So it does not
// matter in which order, how often or from whom entries come: maps that have seen the same ones are
// equal. A write gets a mark above all that its writer knew of the key. Of two writers that did not
// know of each other the one with the later clock wins, but no clock keeps the next one from
// changing the key.
//
// What was deleted is remembered for a day, so that no member that was away brings it back. The map
// holds at most twice its limits: a writer is refused at the limit, and entries from others find
// room beyond it, so that members with different limits do not drift apart.
//
// Owned by the owner of an engine, whose thread calls it. Views that it gives hold until it
// changes.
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
// Key, value and writer together: an entry fits into a note.
inline constexpr std::size_t map_entry_bytes_max = 1'184;
// Nobody's clock is there, and there is always a greater one for the next writer.
inline constexpr Hlc key_versions_max{std::uint64_t{1} << 62};
// In microseconds, as marks are.
inline constexpr std::uint64_t map_deleted_us = 24ULL * 3600 * 1'000'000;

struct MapEntry {
  std::string_view key;
  std::string_view value;   // empty when deleted
  std::string_view writer;  // the member's name
  Hlc mark{};
  bool deleted = false;
  friend bool operator==(const MapEntry&, const MapEntry&) = default;
};
// Whether `a` wins over `b`, which has the same key. One member may give a mark twice, when it has
// lost its map and its clock was set back; so the rest decides last.
bool wins(const MapEntry& a, const MapEntry& b);

// Where a key stands when maps are compared: a hash. Of two keys with one number, which is a chance
// of one in a billion billions, the comparison may leave one behind; gossip does not.
enum class KeyNumber : std::uint64_t {};
constexpr std::uint64_t to_number(KeyNumber number) {
  return static_cast<std::uint64_t>(number);
}
KeyNumber number_of(std::string_view key);

// An entry in short.
struct KeyVersion {
  KeyNumber number{};
  Hlc mark{};
  std::uint32_t print = 0;  // of all of the entry
  friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};

// What the entries add up to, by the first bits of their numbers.
inline constexpr std::size_t map_parts = 64;
using MapParts = std::array<std::uint64_t, map_parts>;
struct KeyRange {
  KeyNumber from{};
  KeyNumber to{};  // included
};
KeyRange range_of_part(std::size_t part);

class LwwMap {
 public:
  struct Limits {
    std::size_t keys_max = 4096;
    std::size_t bytes_max = std::size_t{1} << 20;  // keys, values and names of writers
  };
  explicit LwwMap(Limits limits) : limits_(limits) {}
  LwwMap(const LwwMap&) = delete;
  LwwMap& operator=(const LwwMap&) = delete;

  struct Write {
    std::string_view key;
    std::string_view value;
    std::string_view writer;
    bool deletes = false;  // then without a value
  };
  // A write of this member, at `now` by its clock: the new entry, or a sentence that says why not.
  std::expected<MapEntry, std::string> write(const Write& write, Hlc now);

  enum class Merged : std::uint8_t {
    news,     // it is in the map now
    known,    // the map has it, or a greater one, or it was deleted more than a day ago
    refused,  // there is no room
  };
  // An entry from elsewhere, within the bounds above.
  Merged merge(const MapEntry& entry, Hlc now);

  // Also what was deleted.
  std::optional<MapEntry> find(std::string_view key) const;
  // All that begin so, in the order of their keys, without those that were deleted.
  template <class Visit>
  void list(std::string_view prefix, Visit visit) const {
    for (auto at = entries_.lower_bound(prefix); at != entries_.end(); ++at) {
      if (!at->first.starts_with(prefix)) return;
      if (!at->second.deleted) visit(view(*at));
    }
  }
  struct Sum {
    std::int64_t total = 0;   // stops at the ends of its range
    std::size_t numbers = 0;  // values that are whole numbers
    std::size_t others = 0;   // and those that are not
    friend bool operator==(const Sum&, const Sum&) = default;
  };
  Sum sum(std::string_view prefix) const;

  // Forgets what was deleted more than a day ago.
  void forget_deleted(Hlc now);

  std::size_t keys() const { return entries_.size(); }  // with deleted ones
  std::size_t deleted() const { return deleted_; }
  std::size_t bytes() const { return bytes_; }
  // Whether the longest entry of an unknown key would be taken.
  bool has_space() const {
    return keys() < 2 * limits_.keys_max && bytes_ + map_entry_bytes_max <= 2 * limits_.bytes_max;
  }

  const MapParts& parts() const { return parts_; }
  // Of all parts. Zero: the map is empty.
  std::uint64_t total() const { return total_; }
  // Everything with a number in the range, by number, deleted entries as well.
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
    Hlc mark{};
    bool deleted = false;
    std::uint64_t print = 0;
  };
  using Entries = std::map<std::string, Stored, std::less<>>;

  static MapEntry view(const Entries::value_type& stored) {
    return {.key = stored.first,
            .value = stored.second.value,
            .writer = stored.second.writer,
            .mark = stored.second.mark,
            .deleted = stored.second.deleted};
  }
  static KeyVersion short_of(KeyNumber number, const Stored& stored) {
    return {number, stored.mark, static_cast<std::uint32_t>(stored.print)};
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
