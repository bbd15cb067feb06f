#include "node/kv/lww_map.h"
#include "core/api/cluster_time.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <tuple>

namespace starling::kv {

namespace {

constexpr auto tolerance_us = static_cast<std::uint64_t>(clock_tolerance.count());

std::size_t text_bytes(const MapEntry& entry) {
  return entry.key.size() + entry.value.size() + entry.writer.size();
}

// A fingerprint over all fields of the entry.
std::uint64_t print_of(const MapEntry& entry) {
  const std::uint64_t timestamp = to_number(entry.timestamp) << 1 | (entry.deleted ? 1 : 0);
  const std::uint64_t names =
      hash_bytes(as_bytes(entry.writer), hash_bytes(as_bytes(entry.key), timestamp));
  return term_from_hash(hash_bytes(as_bytes(entry.value), names));
}

std::size_t live_bytes(const MapEntry& entry) {
  return entry.deleted ? 0 : text_bytes(entry);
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
  if (write.writer.size() > UINT8_MAX) {
    return too_long("member name", write.writer.size(), UINT8_MAX);
  }
  if (write.ttl < Duration{} || write.ttl > lifetime_max) return "TTL must be between 0 and 87600h";
  const std::size_t bytes = write.key.size() + write.value.size() + write.writer.size();
  const std::size_t bytes_max =
      map_entry_bytes_max - (write.ttl == Duration{} ? 0 : sizeof(std::uint64_t));
  if (bytes > bytes_max) return too_long("key, value and member name together", bytes, bytes_max);
  return {};
}

}  // namespace

Error key_not_found(std::string_view key) {
  return {ErrorCode::not_found, "key not found: " + quoted(key)};
}

bool wins(const MapEntry& a, const MapEntry& b) {
  return std::tie(a.timestamp, a.writer, a.deleted, a.value) >
         std::tie(b.timestamp, b.writer, b.deleted, b.value);
}

std::uint64_t number_of(std::string_view key) {
  return hash_bytes(as_bytes(key), 0);
}

std::expected<MapEntry, Error> LwwMap::write(const Write& write, Timestamp clock) {
  if (std::string error = validate(write); !error.empty()) {
    return std::unexpected(Error{ErrorCode::invalid, std::move(error)});
  }
  const auto old = entries_.find(write.key);
  const bool is_known = old != entries_.end();
  if (write.deletes && (!is_known || old->second.deleted)) {
    return std::unexpected(key_not_found(write.key));
  }
  std::uint64_t known = is_known ? to_number(old->second.timestamp) : 0;
  const bool is_signed = write.timestamp != Timestamp{};
  if (is_signed && to_number(write.timestamp) <= known && !yields(old->second, write.timestamp)) {
    return std::unexpected(
        Error{ErrorCode::denied, std::string(outdated_write_text) + " of " + quoted(write.key) +
                                     "; sign it again, and check the client's clock"});
  }
  // A larger lead means that a clock is wrong, or was set back.
  if (is_known && aged_timestamp(old->second) < to_number(clock) + tolerance_us)
    known = aged_timestamp(old->second);
  if (write.deletes) known = std::max(known, to_number(tombstone_floor(clock)));
  const MapEntry entry{
      .key = write.key,
      .value = write.deletes ? std::string_view() : write.value,
      .writer = write.writer,
      .timestamp = is_signed ? write.timestamp : Timestamp{std::max(to_number(clock), known + 1)},
      .deleted = write.deletes,
      .lifetime = write.deletes && !is_signed ? Duration{} : write.ttl};
  if (entry.timestamp > key_versions_max) {
    return std::unexpected(
        Error{ErrorCode::invalid, "timestamp overflow for key " + quoted(write.key)});
  }
  if (std::string error = space_error(old, entry, 1); !error.empty()) {
    return std::unexpected(Error{ErrorCode::full, "the KV store is full: " + error});
  }
  const MapEntry stored = put(old, entry);
  if (!is_signed) mark_written(stored.key, now_);
  return stored;
}

// Writes that replace an entry from a fast clock must still be in the order of their times. That
// timestamp therefore advances from its arrival on, but so slowly that the clock soon overtakes it.
std::uint64_t LwwMap::aged_timestamp(const Stored& entry) const {
  return to_number(entry.timestamp) + stored_for_us(entry) / 64;
}

Timestamp LwwMap::version(std::string_view key) const {
  const auto found = entries_.find(key);
  return Timestamp{found == entries_.end() ? 0 : aged_timestamp(found->second)};
}

std::uint64_t LwwMap::stored_for_us(const Stored& entry) const {
  return static_cast<std::uint64_t>((now_ - entry.stored_at.value_or(now_)) /
                                    std::chrono::microseconds(1));
}

bool LwwMap::yields(const Stored& entry, Timestamp version) const {
  if (!verified_time_) return false;
  const std::uint64_t clock = to_number(*verified_time_);
  const Timestamp limit{clock + timestamp_skew_us_max};
  const auto is_later = [&](Timestamp other) { return other >= version && other <= limit; };
  if (entry.timestamp <= limit || version > limit ||
      std::ranges::any_of(entry.past.versions, is_later))
    return false;
  return !entry.stored_at || to_number(version) + stored_for_us(entry) >= clock;
}

void LwwMap::set_past(std::string_view key, const Past& past) {
  Stored& entry = entries_.find(key)->second;
  entry.past = past;
  entry.stored_at.reset();
}

void LwwMap::mark_written(std::string_view key, Instant at) {
  entries_.find(key)->second.written_at = at;
}

bool LwwMap::Past::has(Timestamp version) const {
  return std::ranges::count(versions, version) > 0;
}

void LwwMap::Past::add(Timestamp version) {
  if (has(version)) return;
  for (Timestamp& each : versions) {
    if (version > each) std::swap(version, each);
  }
}

std::uint64_t LwwMap::corrected_timestamp(const Stored& entry, const Correction& correction) const {
  // The remainder is before the year 2006, and keeps the order among the entries of 35 years.
  constexpr std::uint64_t past_us = std::uint64_t{1} << 50;
  const std::uint64_t clock = to_number(correction.clock), old = to_number(entry.timestamp);
  const std::uint64_t limit = clock + timestamp_skew_us_max;
  const std::uint64_t original = to_number(entry.past.lowered_from);
  if (original != 0 && correction.went_forward && original <= clock + tolerance_us) return original;
  const bool is_ahead = correction.confirmed && old > clock + tolerance_us;
  std::uint64_t result = old;
  if (entry.written_at != Instant::min()) {
    const auto age_us =
        static_cast<std::uint64_t>((now_ - entry.written_at) / std::chrono::microseconds(1));
    const std::uint64_t written = clock - std::min(clock, age_us);
    const bool is_wrong = std::max(old, written) - std::min(old, written) > tolerance_us;
    if (is_ahead || (is_wrong && entry.written_at >= correction.doubtful_from)) result = written;
  } else if (is_ahead && !correction.only_local) {
    if (correction.fast_us > tolerance_us) result -= std::min(old, correction.fast_us);
    if (result > limit)
      result = correction.restart != Timestamp{} ? to_number(correction.restart) : old % past_us;
  }
  const std::uint64_t replaced = to_number(entry.replaced);
  if (result == old) return old;
  return std::max(result, (replaced <= limit || !correction.confirmed ? replaced : 0) + 1);
}

void LwwMap::correct(const Correction& correction,
                     const std::function<void(const MapEntry&, bool)>& on_corrected) {
  for (Entries::value_type& stored : entries_) {
    Stored& entry = stored.second;
    const Timestamp timestamp{corrected_timestamp(entry, correction)};
    if (timestamp == entry.timestamp) continue;
    Past& past = entry.past;
    past.lowered_from =
        timestamp < entry.timestamp ? std::max(past.lowered_from, entry.timestamp) : Timestamp{};
    past.add(past.lowered_from);
    set_timestamp(stored, timestamp);
    on_corrected(view(stored), entry.written_at != Instant::min());
  }
}

void LwwMap::set_timestamp(Entries::value_type& stored, Timestamp timestamp) {
  const std::uint64_t number = number_of(stored.first);
  count_out(number, stored);
  stored.second.timestamp = timestamp;
  stored.second.print = print_of(view(stored));
  count_in(number, stored);
}

// Eviction goes by timestamp, so the tombstone of a slow clock would be the next to go. Above the
// returned timestamp, it outlasts half of Limits::tombstones_max further deletes.
Timestamp LwwMap::tombstone_floor(Timestamp clock) const {
  const auto newest = tombstones_.rbegin();
  const std::size_t half = limits_.tombstones_max / 2;
  if (tombstones() <= half || clock > newest->first) return Timestamp{};
  return std::next(newest, static_cast<std::ptrdiff_t>(half))->first;
}

LwwMap::Merged LwwMap::merge(const MapEntry& entry) {
  const auto old = entries_.find(entry.key);
  if (old != entries_.end()) {
    if (!wins(entry, view(*old)) && !yields(old->second, entry.timestamp)) return Merged::known;
    // The copy of a replica that has missed a correction must not replace the writes since then.
    if (const Stored& own = old->second;
        entry.timestamp > own.timestamp && own.past.has(entry.timestamp) &&
        std::tie(entry.writer, entry.value) != std::tie(own.writer, own.value)) {
      set_timestamp(*old, Timestamp{to_number(entry.timestamp) + 1});
      return Merged::known;
    }
  } else if (entry.deleted && tombstones() >= limits_.tombstones_max &&
             std::pair(entry.timestamp, entry.key) < *tombstones_.begin()) {
    return Merged::known;  // all replicas keep the same tombstones, so their checksums converge
  }
  if (!space_error(old, entry, 2).empty()) return Merged::refused;
  put(old, entry);
  return Merged::stored;
}

// A write that does not grow the map is always allowed.
std::string LwwMap::space_error(Entries::const_iterator old, const MapEntry& entry,
                                std::size_t factor) const {
  const std::size_t before = old == entries_.end() ? 0 : live_bytes(view(*old));
  if (live_bytes(entry) <= before) return {};
  if (before == 0 && keys() >= factor * limits_.keys_max) {
    return "it has " + std::to_string(keys()) + " keys; the limit is " +
           std::to_string(limits_.keys_max);
  }
  const std::size_t after = bytes_ - before + live_bytes(entry);
  if (after <= factor * limits_.bytes_max) return {};
  return "it would have " + std::to_string(after) + " bytes; the limit is " +
         std::to_string(limits_.bytes_max);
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

void LwwMap::advance(Instant now, const std::function<void(const MapEntry&)>& on_expired) {
  now_ = std::max(now_, now);
  while (next_deadline() <= now_) {
    const auto due = entries_.find(by_deadline_.begin()->second);
    if (due->second.deleted) {
      erase(due->first);
      continue;
    }
    on_expired(put(due, {.key = due->first,
                         .writer = due->second.writer,
                         .timestamp = due->second.timestamp,
                         .deleted = true}));
  }
}

void LwwMap::erase(std::string_view key) {
  const auto stored = entries_.find(key);
  const std::uint64_t number = number_of(key);
  count_out(number, *stored);
  auto indexed = by_number_.lower_bound(number);
  while (indexed->second != stored) ++indexed;
  by_number_.erase(indexed);
  entries_.erase(stored);
}

MapEntry LwwMap::put(Entries::iterator old, const MapEntry& entry) {
  const std::uint64_t number = number_of(entry.key);
  if (old == entries_.end()) {
    old = entries_.emplace(entry.key, Stored{}).first;
    by_number_.emplace(number, old);
  } else {
    count_out(number, *old);
  }
  if (entry.deleted && tombstones() >= limits_.tombstones_max) {
    erase(tombstones_.begin()->second);
    ++tombstones_evicted_;
  }
  const Duration lifetime =
      entry.deleted && entry.lifetime == Duration{} ? limits_.tombstone_lifetime : entry.lifetime;
  const Stored& before = old->second;
  // It has expired, or a peer has corrected it by slightly less.
  const bool same_write =
      before.timestamp == entry.timestamp ||
      (before.past.lowered_from != Timestamp{} && before.writer == entry.writer &&
       before.deleted == entry.deleted && before.value == entry.value &&
       to_number(entry.timestamp) - to_number(before.timestamp) <= tolerance_us);
  Past past = before.past;
  if (entry.timestamp < before.timestamp) {
    past = {};  // merge() must not raise a signed timestamp
  } else if (!same_write) {
    past.add(before.timestamp);
    past.lowered_from = {};
  }
  old->second = {.value = std::string(entry.value),
                 .writer = std::string(entry.writer),
                 .timestamp = entry.timestamp,
                 .deleted = entry.deleted,
                 .print = print_of(entry),
                 .deadline = lifetime == Duration{} ? Instant::max() : now_ + lifetime,
                 .written_at = same_write ? before.written_at : Instant::min(),
                 .replaced = same_write ? before.replaced : before.timestamp,
                 .past = past,
                 .stored_at = same_write ? before.stored_at : now_};
  count_in(number, *old);
  return view(*old);
}

void LwwMap::count_in(std::uint64_t number, const Entries::value_type& stored) {
  const auto& [key, entry] = stored;
  parts_[part_of_map(number)] += entry.print;
  total_ += entry.print;
  bytes_ += live_bytes(view(stored));
  if (entry.deleted) tombstones_.emplace(entry.timestamp, key);
  if (entry.deadline != Instant::max()) by_deadline_.emplace(entry.deadline, key);
}

void LwwMap::count_out(std::uint64_t number, const Entries::value_type& stored) {
  const auto& [key, entry] = stored;
  parts_[part_of_map(number)] -= entry.print;
  total_ -= entry.print;
  bytes_ -= live_bytes(view(stored));
  tombstones_.erase({entry.timestamp, key});
  by_deadline_.erase({entry.deadline, key});
}

}  // namespace starling::kv
