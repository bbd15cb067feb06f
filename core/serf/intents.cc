#include "core/serf/intents.h"

#include <bit>

#include "wire/base/check.h"

namespace starling {

namespace {

std::size_t index_entries(std::uint32_t intents_max) {
  return std::bit_ceil(std::size_t{intents_max}) * 2;
}

}  // namespace

std::size_t RecentIntents::footprint(std::uint32_t intents_max) {
  Footprint footprint;
  footprint.make_zeroed<Entry>(intents_max);
  footprint.make<std::uint32_t>(index_entries(intents_max));
  return footprint.total();
}

RecentIntents::RecentIntents(Arena& arena, std::uint32_t intents_max, HashKey key) : key_(key) {
  CHECK(intents_max > 0 && intents_max < (1u << 30));
  entries_ = arena.make_zeroed<Entry>(intents_max);
  index_ = arena.make<std::uint32_t>(index_entries(intents_max));
  mask_ = static_cast<std::uint32_t>(index_.size()) - 1;
  // The free list is stored as offsets: the free entry after entry i is i + 1 + `newer`, modulo
  // 2^32. Untouched, zeroed memory is therefore already a free list of all entries. The index
  // entries_.size() ends the list.
  free_ = 0;
}

std::uint32_t RecentIntents::home(NameHash name) const {
  return static_cast<std::uint32_t>(key_.of(name)) & mask_;
}

std::uint32_t RecentIntents::position_of(NameHash name) const {
  std::uint32_t at = home(name);
  while (index_[at] != 0 && entries_[index_[at] - 1].name != name) at = (at + 1) & mask_;
  return at;
}

bool RecentIntents::upsert(NameHash name, IntentKind kind, LamportTime time, Instant now) {
  std::uint32_t at = position_of(name);
  if (index_[at] != 0) {
    const std::uint32_t known = index_[at] - 1;
    Entry& entry = entries_[known];
    if (time <= entry.time) return false;
    entry.kind = kind;
    entry.time = time;
    entry.updated_at = now;
    unlink(known);
    link_newest(known);
    return true;
  }
  if (free_ == entries_.size()) {
    remove(oldest_);
    ++evictions_;
    at = position_of(name);  // the removal may have moved entries
  }
  const std::uint32_t fresh = free_;
  Entry& entry = entries_[fresh];
  free_ = fresh + 1 + entry.newer;
  entry.name = name;
  entry.kind = kind;
  entry.time = time;
  entry.updated_at = now;
  index_[at] = fresh + 1;
  ++size_;
  link_newest(fresh);
  return true;
}

std::optional<RecentIntent> RecentIntents::find(NameHash name) const {
  if (size_ == 0) return std::nullopt;  // saves a cache miss per member in large merges
  const std::uint32_t at = position_of(name);
  if (index_[at] == 0) return std::nullopt;
  const Entry& entry = entries_[index_[at] - 1];
  return RecentIntent{entry.kind, entry.time};
}

std::uint32_t RecentIntents::expire(Instant now, Duration age, std::uint32_t count_max) {
  std::uint32_t expired = 0;
  while (expired < count_max && oldest_ != nothing && now - entries_[oldest_].updated_at > age) {
    remove(oldest_);
    ++expired;
  }
  return expired;
}

void RecentIntents::unlink(std::uint32_t number) {
  const Entry& entry = entries_[number];
  (entry.older == nothing ? oldest_ : entries_[entry.older].newer) = entry.newer;
  (entry.newer == nothing ? newest_ : entries_[entry.newer].older) = entry.older;
}

void RecentIntents::link_newest(std::uint32_t number) {
  entries_[number].older = newest_;
  entries_[number].newer = nothing;
  (newest_ == nothing ? oldest_ : entries_[newest_].newer) = number;
  newest_ = number;
}

void RecentIntents::remove(std::uint32_t number) {
  unlink(number);
  // Backward-shift deletion: a later entry moves into the hole if its probe sequence passes it.
  std::uint32_t hole = position_of(entries_[number].name);
  for (std::uint32_t at = (hole + 1) & mask_; index_[at] != 0; at = (at + 1) & mask_) {
    const std::uint32_t from_home = (at - home(entries_[index_[at] - 1].name)) & mask_;
    if (from_home < ((at - hole) & mask_)) continue;
    index_[hole] = index_[at];
    hole = at;
  }
  index_[hole] = 0;
  entries_[number].newer = free_ - number - 1;
  free_ = number;
  --size_;
}

}  // namespace starling
