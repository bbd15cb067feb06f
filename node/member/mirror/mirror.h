// The control thread's copy of the member list, maintained from the engine's member events.
//
// Every member event carries the whole row, so the mirror needs no other source. An event costs one
// hash lookup. A row takes about 100 bytes (32 more if the name exceeds 15 bytes), and equal tags
// are stored once. Written by Member; control thread only. Bounded by the engine's member table.
//
// A Listing lets a caller read a long member list while membership changes. It references the rows
// that matched when it was opened, at 4 bytes each. It returns each member exactly once, with its
// name and status at opening and its latest address, tags and versions. Reaped rows are retained
// while listings are open. If their number exceeds both the member count and 1024, all are freed
// and the open listings become invalid; see Listing::lost().
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/api/events.h"
#include "core/base/hash.h"
#include "node/member/base/callback_list.h"
#include "node/member/base/hash_index.h"
#include "node/member/mirror/info.h"
#include "node/member/mirror/tag_sets.h"

namespace starling::member {

// Returns an owning copy of the row in a member event.
MemberInfo member_of(const events::Member& event);

class MembersMirror {
 public:
  class Listing;
  // The cursor of a scan over all members; see visit_more().
  class Walk {
   public:
    Walk() = default;
    explicit Walk(std::uint32_t row) : next_(row) {}
    std::uint32_t row() const { return next_; }  // the next row to visit

   private:
    friend class MembersMirror;
    std::uint32_t next_ = 0;
  };
  // Lists up to this size are sorted by name. Sorting longer lists would block the control thread
  // for too long.
  static constexpr std::size_t sorted_max = 16'384;
  // A timer visits this many rows per poll, which takes about 100 us with a lookup for each.
  static constexpr std::size_t rows_per_poll = 512;

  // Reserves capacity for `members_max` rows. More rows are accepted, but cause reallocation
  // pauses. `secret` must be random if peers are untrusted; see HashKey.
  explicit MembersMirror(std::uint32_t members_max = 0, std::uint64_t secret = 0);
  MembersMirror(const MembersMirror&) = delete;
  MembersMirror& operator=(const MembersMirror&) = delete;

  // A reap removes the row; any other event replaces it.
  void apply(const events::Member& event);

  // A change made by apply(). After a reap, the row is free and may be reused for another member.
  struct Change {
    std::uint32_t row = 0;  // row index, stable until the member is reaped
    const events::Member& event;
  };
  CallbackList<const Change&>& changes() { return changes_; }
  // Returns the number of rows, including free ones. All row indexes are below it.
  std::uint32_t rows() const { return static_cast<std::uint32_t>(rows_.size()); }

  std::optional<std::uint32_t> row_of(std::string_view name) const;

  // Valid until the next apply().
  std::optional<MemberView> find(std::string_view name) const;
  // Returns the name with this hash, or an empty string. This scans all rows. The index is not
  // keyed by NameHash, because untrusted senders can craft many names with the same one.
  std::string_view name_of(NameHash hash) const;
  std::size_t size() const { return index_.size(); }
  std::size_t capacity() const { return rows_.capacity(); }
  // Returns the number of members that are alive or leaving.
  std::size_t living() const { return living_; }
  // Returns the number of distinct tag sets.
  std::size_t tag_sets() const { return tag_sets_.size(); }

  // Lists the members for which predicate(const MemberView&) is true. The mirror must outlive the
  // listing.
  template <class Predicate>
  Listing list(Predicate&& predicate);
  Listing list();

  // Visits the next batch of members, in no particular order, so that a large cluster does not
  // block the thread. Examines at most `rows_max` rows, including free ones, and returns false
  // after the last row. Rows may change between calls: a member that is present throughout is
  // visited exactly once, and one that is added or removed may be missed.
  template <class Visit>
  bool visit_more(Walk& walk, std::size_t rows_max, Visit&& visit) const;

  struct Filter {
    std::initializer_list<MemberStatus> statuses;
    std::uint8_t with = 0, without = 0;  // ability bits
    std::uint64_t start = 0;             // the first row, modulo rows(); the search wraps around
  };
  // Calls `accepts` for the members that pass `filter` until it returns true, and returns whether
  // it did. An index skips the other rows, 64 at a time.
  bool any_of(const Filter& filter, const std::function<bool(const MemberView&)>& accepts) const;

 private:
  // A row reference: slot << status_bits | the status when the listing was opened.
  using Entry = std::uint32_t;
  static constexpr unsigned status_bits = 3;

  struct Row {
    std::string name;
    TagSets::Held* tags = nullptr;  // nullptr: a free row
    Endpoint endpoint;
    Versions versions;
    MemberStatus status = MemberStatus::none;
    bool listed = false;  // false if free or retained only for listings
  };
  // A bitmap index of 64 rows.
  struct Bitmaps {
    std::array<std::uint64_t, 1U << status_bits> statuses{};
    std::array<std::uint64_t, 8> abilities{};
  };
  static MemberView view_of(const Row& row) {
    return {.name = row.name,
            .endpoint = row.endpoint,
            .status = row.status,
            .versions = row.versions,
            .tags = TagSets::encoded(*row.tags)};
  }

  void toggle_bits(std::uint32_t slot);
  std::uint32_t new_row();
  std::uint32_t put(const events::Member& event);  // returns the row index
  void remove(std::uint32_t slot);
  void release(std::uint32_t slot);
  void release_retained();
  Listing open(std::vector<Entry> entries);
  // Sorts by name, unless there are more than sorted_max entries.
  void sort(std::vector<Entry>& entries) const;

  std::vector<Row> rows_;
  std::vector<std::uint32_t> free_;
  std::vector<std::uint32_t> retained_;  // reaped rows that an open listing may reference
  const HashKey key_;
  HashIndex index_;  // by name
  std::vector<Bitmaps> bitmaps_;
  std::size_t living_ = 0;
  TagSets tag_sets_;
  CallbackList<const Change&> changes_;

  std::uint64_t generation_ = 0;   // listings of older generations are lost
  std::size_t open_listings_ = 0;  // in the current generation
};

// A member list that is read incrementally. Move-only. The mirror may change between calls.
class MembersMirror::Listing {
 public:
  Listing(Listing&& other) noexcept;
  Listing& operator=(Listing&& other) noexcept;
  ~Listing();

  // Removes the members for which predicate(const MemberView&) is false. Stops early if
  // `should_yield()` is true; the next call resumes from there. Returns true if members remain to
  // be examined. Until select() has returned false, the only other method that may be called is
  // lost().
  template <class Predicate, class ShouldYield>
  bool select(Predicate&& predicate, ShouldYield&& should_yield);

  // Returns the total number of members that next() yields.
  std::size_t size() const { return entries_.size(); }
  std::size_t left() const { return entries_.size() - returned_; }
  // Returns true if the remaining rows were freed; next() must not be called then.
  bool lost() const { return mirror_->generation_ != generation_; }
  // Requires left() > 0. The view is valid until the mirror's next apply().
  MemberView next();

 private:
  friend class MembersMirror;
  Listing(MembersMirror& mirror, std::vector<Entry> entries);
  void close();
  MemberView view_at(std::size_t entry) const;
  void end_selection();

  MembersMirror* mirror_;
  std::uint64_t generation_;
  std::vector<Entry> entries_;
  std::size_t returned_ = 0;
  std::size_t examined_ = 0, selected_ = 0;  // progress of select()
};

template <class Predicate, class ShouldYield>
bool MembersMirror::Listing::select(Predicate&& predicate, ShouldYield&& should_yield) {
  while (examined_ < entries_.size()) {
    if (should_yield()) return true;
    const std::size_t at = examined_++;
    if (predicate(view_at(at))) entries_[selected_++] = entries_[at];
  }
  end_selection();
  return false;
}

template <class Predicate>
MembersMirror::Listing MembersMirror::list(Predicate&& predicate) {
  std::vector<Entry> entries;
  entries.reserve(size());
  for (std::uint32_t slot = 0; slot < rows_.size(); ++slot) {
    const Row& row = rows_[slot];
    if (!row.listed || !predicate(view_of(row))) continue;
    entries.push_back(slot << status_bits | static_cast<Entry>(row.status));
  }
  return open(std::move(entries));
}

template <class Visit>
bool MembersMirror::visit_more(Walk& walk, std::size_t rows_max, Visit&& visit) const {
  for (; rows_max > 0 && walk.next_ < rows_.size(); --rows_max) {
    const Row& row = rows_[walk.next_++];
    if (row.listed) visit(view_of(row));
  }
  return walk.next_ < rows_.size();
}

}  // namespace starling::member
