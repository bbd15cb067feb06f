#include "order/lww_map.h"

#include <charconv>
#include <limits>
#include <tuple>

namespace starling::order {

namespace {

constexpr int part_bits = 6;
static_assert(std::size_t{1} << part_bits == map_parts);

std::size_t part_of(KeyNumber number) {
  return static_cast<std::size_t>(to_number(number) >> (64 - part_bits));
}

std::size_t text_bytes(const MapEntry& entry) {
  return entry.key.size() + entry.value.size() + entry.writer.size();
}

// A fingerprint over all fields of the entry.
std::uint64_t print_of(const MapEntry& entry) {
  const std::uint64_t hlc = to_number(entry.hlc) << 1 | (entry.deleted ? 1 : 0);
  const std::uint64_t names =
      hash_bytes(as_bytes(entry.writer), hash_bytes(as_bytes(entry.key), hlc));
  return hash_bytes(as_bytes(entry.value), names);
}

// Whether the entry is an expired tombstone.
bool is_forgotten(const MapEntry& entry, Hlc now) {
  return entry.deleted && to_number(entry.hlc) + map_deleted_us < to_number(now);
}

std::string quoted(std::string_view key) {
  return "'" + std::string(key) + "'";
}

// Returns an error if the write is invalid regardless of the map's content, otherwise "".
std::string validate(const LwwMap::Write& write) {
  const auto too_long = [](std::string_view what, std::size_t bytes, std::size_t bytes_max) {
    return std::string(what) + " must be at most " + std::to_string(bytes_max) + " bytes, not " +
           std::to_string(bytes);
  };
  if (write.key.empty()) return "key must not be empty";
  if (write.key.size() > map_key_bytes_max) {
    return too_long("key", write.key.size(), map_key_bytes_max);
  }
  if (write.value.size() > map_value_bytes_max) {
    return too_long("value", write.value.size(), map_value_bytes_max);
  }
  const std::size_t bytes = write.key.size() + write.value.size() + write.writer.size();
  if (bytes > map_entry_bytes_max) {
    return too_long("key, value and member name together", bytes, map_entry_bytes_max);
  }
  return {};
}

}  // namespace

bool wins(const MapEntry& a, const MapEntry& b) {
  return std::tie(a.hlc, a.writer, a.deleted, a.value) >
         std::tie(b.hlc, b.writer, b.deleted, b.value);
}

KeyNumber number_of(std::string_view key) {
  return KeyNumber{hash_bytes(as_bytes(key), 0)};
}

KeyRange range_of_part(std::size_t part) {
  const std::uint64_t from = static_cast<std::uint64_t>(part) << (64 - part_bits);
  return {KeyNumber{from}, KeyNumber{from + (~std::uint64_t{0} >> part_bits)}};
}

std::expected<MapEntry, std::string> LwwMap::write(const Write& write, Hlc now) {
  if (std::string error = validate(write); !error.empty()) {
    return std::unexpected(std::move(error));
  }
  const auto old = entries_.find(write.key);
  const bool is_known = old != entries_.end();
  if (write.deletes && (!is_known || old->second.deleted)) {
    return std::unexpected("key not found: " + quoted(write.key));
  }
  const std::uint64_t known = is_known ? to_number(old->second.hlc) : 0;
  // The local clock is more than a day behind the entry, so the tombstone would get the entry's
  // timestamp plus one, which may be old. Peers could then drop it immediately as expired, and a
  // peer that missed it would resurrect the key.
  if (write.deletes && known > to_number(now) + map_deleted_us) {
    return std::unexpected("cannot delete " + quoted(write.key) +
                           ": the local clock is more than a day behind the writer's; delete it "
                           "on another member");
  }
  const MapEntry entry{.key = write.key,
                       .value = write.deletes ? std::string_view() : write.value,
                       .writer = write.writer,
                       .hlc = Hlc{std::max(to_number(now), known + 1)},
                       .deleted = write.deletes};
  if (entry.hlc > key_versions_max) {
    return std::unexpected("timestamp overflow for key " + quoted(write.key));
  }
  // A write that does not grow the map is always allowed.
  if (!is_known && keys() >= limits_.keys_max) {
    return std::unexpected("the KV store is full: " + std::to_string(keys()) + " keys, including " +
                           std::to_string(deleted_) +
                           " deleted within the last day; the limit is " +
                           std::to_string(limits_.keys_max));
  }
  const std::size_t before = is_known ? text_bytes(view(*old)) : 0;
  const std::size_t after = bytes_ - before + text_bytes(entry);
  if (after > limits_.bytes_max && text_bytes(entry) > before) {
    return std::unexpected("the KV store is full: it would have " + std::to_string(after) +
                           " bytes; the limit is " + std::to_string(limits_.bytes_max));
  }
  return put(old, entry);
}

LwwMap::Merged LwwMap::merge(const MapEntry& entry, Hlc now) {
  const auto old = entries_.find(entry.key);
  const bool is_known = old != entries_.end();
  if (is_known ? !wins(entry, view(*old)) : is_forgotten(entry, now)) return Merged::known;
  if (!is_known && keys() >= 2 * limits_.keys_max) return Merged::refused;
  const std::size_t before = is_known ? text_bytes(view(*old)) : 0;
  const std::size_t after = bytes_ - before + text_bytes(entry);
  if (after > 2 * limits_.bytes_max && text_bytes(entry) > before) return Merged::refused;
  put(old, entry);
  return Merged::stored;
}

std::optional<MapEntry> LwwMap::find(std::string_view key) const {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return std::nullopt;
  return view(*found);
}

LwwMap::Sum LwwMap::sum(std::string_view prefix) const {
  __extension__ using Wide = __int128;  // cannot overflow
  constexpr Wide least = std::numeric_limits<std::int64_t>::min();
  constexpr Wide greatest = std::numeric_limits<std::int64_t>::max();
  Sum sum;
  Wide total = 0;
  list(prefix, [&](const MapEntry& entry) {
    const char* const end = entry.value.data() + entry.value.size();
    std::int64_t number = 0;
    const auto read = std::from_chars(entry.value.data(), end, number);
    const bool is_number = read.ec == std::errc() && read.ptr == end;
    ++(is_number ? sum.numbers : sum.others);
    if (is_number) total += number;
  });
  sum.total = static_cast<std::int64_t>(std::clamp(total, least, greatest));
  return sum;
}

void LwwMap::forget_deleted(Hlc now) {
  for (auto at = by_number_.begin(); at != by_number_.end();) {
    if (!is_forgotten(view(*at->second), now)) {
      ++at;
      continue;
    }
    count_out(at->first, *at->second);
    entries_.erase(at->second);
    at = by_number_.erase(at);
  }
}

MapEntry LwwMap::put(Entries::iterator old, const MapEntry& entry) {
  const KeyNumber number = number_of(entry.key);
  if (old == entries_.end()) {
    old = entries_.emplace(entry.key, Stored{}).first;
    by_number_.emplace(number, old);
  } else {
    count_out(number, *old);
  }
  old->second = {.value = std::string(entry.value),
                 .writer = std::string(entry.writer),
                 .hlc = entry.hlc,
                 .deleted = entry.deleted,
                 .print = print_of(entry)};
  count_in(number, *old);
  return view(*old);
}

void LwwMap::count_in(KeyNumber number, const Entries::value_type& stored) {
  parts_[part_of(number)] += stored.second.print;
  total_ += stored.second.print;
  bytes_ += text_bytes(view(stored));
  deleted_ += stored.second.deleted ? 1 : 0;
}

void LwwMap::count_out(KeyNumber number, const Entries::value_type& stored) {
  parts_[part_of(number)] -= stored.second.print;
  total_ -= stored.second.print;
  bytes_ -= text_bytes(view(stored));
  deleted_ -= stored.second.deleted ? 1 : 0;
}

}  // namespace starling::order
