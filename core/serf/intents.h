// RecentIntents: join and leave intents received for names that are not members yet.
//
// protocol/serf section 6 (recent_intents). Gossip is unordered, so an intent can arrive before its
// member's alive message. The table keeps one entry per name, the newest by Lamport time. Using an
// entry does not remove it; entries expire. Owned by the shard that owns the name's bucket, and
// called on its thread.
//
// Bounds: `intents_max` entries, from the options. When the table is full, the least recently
// updated entry is evicted and counted. Each call is O(1); expire() is O(1) per expired entry.
#pragma once

#include <optional>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/serf/status_rules.h"
#include "wire/base/types.h"

namespace starling {

struct RecentIntent {
  IntentKind kind = IntentKind::join;
  LamportTime time{};
  friend bool operator==(const RecentIntent&, const RecentIntent&) = default;
};

class RecentIntents {
 public:
  // `key` makes hash table positions unpredictable to senders.
  RecentIntents(Arena& arena, std::uint32_t intents_max, HashKey key);
  static std::size_t footprint(std::uint32_t intents_max);

  // Stores the intent and returns true, unless the name's entry is at least as new. `now` must not
  // decrease between calls.
  bool upsert(NameHash name, IntentKind kind, LamportTime time, Instant now);

  std::optional<RecentIntent> find(NameHash name) const;

  // Drops the entries last updated more than `age` ago and returns their number.
  // Stops after `count_max` intents.
  std::uint32_t expire(Instant now, Duration age, std::uint32_t count_max = UINT32_MAX);

  std::uint32_t size() const { return size_; }
  std::uint64_t evictions() const { return evictions_; }

 private:
  static constexpr std::uint32_t nothing = UINT32_MAX;
  struct Entry {
    NameHash name;
    LamportTime time;
    Instant updated_at;
    std::uint32_t newer, older;  // list in update order; `newer` also links free entries
    IntentKind kind;
  };

  std::uint32_t home(NameHash name) const;
  // Returns the position of `name` in index_, or the empty position where it would be inserted.
  std::uint32_t position_of(NameHash name) const;
  void unlink(std::uint32_t entry);
  void link_newest(std::uint32_t entry);
  void remove(std::uint32_t entry);

  HashKey key_;
  std::span<Entry> entries_;
  std::span<std::uint32_t> index_;  // open addressing, at most half full; entry number + 1
  std::uint32_t mask_ = 0;
  std::uint32_t size_ = 0;
  std::uint32_t free_ = nothing;
  std::uint32_t oldest_ = nothing, newest_ = nothing;
  std::uint64_t evictions_ = 0;
};

}  // namespace starling
