// The member list as the control thread knows it: a copy kept from the engine's member events.
//
// Every member event carries the whole row, so the mirror needs no other source. An event costs a
// hash look-up whatever the size; a row costs about 100 bytes (a name beyond 15 bytes 32 more), and
// equal tags are stored once. Owned by the agent, used by the control thread only. Bounded by the
// engine's member table.
//
// A listing is how a long list is read while members come and go. It holds the rows that were
// wanted when it was opened, 4 bytes each: exactly those come, each once, with the name and status
// of that moment and the newest address, tags and versions. Rows that were reaped meanwhile stay
// until no listing needs them. The bound on those: as many as there are members (and 1024); beyond
// it all are let go, and the listings that are open then are lost.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/base/callback_list.h"
#include "agent/base/hash_key.h"
#include "agent/members/info.h"
#include "agent/members/tag_sets.h"
#include "core/api/events.h"

namespace starling::agent {

// An owning copy of the row of a member event.
MemberInfo member_of(const events::Member& event);

class MembersMirror {
 public:
  class Listing;
  // How far a visit of all members has come; see visit_more().
  class Walk {
   public:
    Walk() = default;
    explicit Walk(std::uint32_t row) : next_(row) {}
    std::uint32_t row() const { return next_; }  // the next one to be looked at

   private:
    friend class MembersMirror;
    std::uint32_t next_ = 0;
  };
  // Lists of at most so many are in the order of names; longer ones are not worth the time that
  // sorting would keep the control thread from everything else.
  static constexpr std::size_t sorted_max = 16'384;

  // Makes room for `members_max` rows; more are taken, with a pause now and then to make room.
  explicit MembersMirror(std::uint32_t members_max = 0);
  MembersMirror(const MembersMirror&) = delete;
  MembersMirror& operator=(const MembersMirror&) = delete;

  // A reap removes the row, everything else replaces it.
  void apply(const events::Member& event);

  // What apply() has done to a row; after a reap the row is free, and perhaps another member's
  // soon.
  struct Change {
    std::uint32_t row = 0;  // the member's place while it is one
    const events::Member& event;
  };
  CallbackList<const Change&>& changes() { return changes_; }
  // Rows that there are, free ones among them: numbers below it.
  std::uint32_t rows() const { return static_cast<std::uint32_t>(rows_.size()); }

  std::optional<std::uint32_t> row_of(std::string_view name) const;

  // Valid until the next apply().
  std::optional<MemberView> find(std::string_view name) const;
  // The name with this hash; empty when no member has it. Looks through the rows, since strangers
  // can make many names with one hash and the index must not put those side by side.
  std::string_view name_of(NameHash hash) const;
  std::size_t size() const { return size_; }
  // memberlist's living members: alive, or leaving and still there.
  std::size_t living() const { return living_; }
  // Different tags among all members.
  std::size_t tag_sets() const { return tag_sets_.size(); }

  // The members for which wanted(const MemberView&) is true. The mirror must outlive the listing.
  template <class Wanted>
  Listing list(Wanted&& wanted);
  Listing list();

  // Visits all members in portions, in no order, so that a million hold nothing up. Rows may come
  // and go in between: who is here all the while is visited once, the others perhaps, as they are
  // then. At most `rows_max` rows a time, free ones among them; false: that was all.
  template <class Visit>
  bool visit_more(Walk& walk, std::size_t rows_max, Visit&& visit) const;

 private:
  // Names a row: slot << status_bits | the status that a listing has seen.
  using Entry = std::uint32_t;
  static constexpr unsigned status_bits = 3;

  struct Row {
    std::string name;
    TagSets::Held* tags = nullptr;  // nullptr: a free row
    Endpoint endpoint;
    Versions versions;
    MemberStatus status = MemberStatus::none;
    bool listed = false;  // false: free, or kept for listings
  };
  static MemberView view_of(const Row& row) {
    return {.name = row.name,
            .endpoint = row.endpoint,
            .status = row.status,
            .versions = row.versions,
            .tags = TagSets::encoded(*row.tags)};
  }

  std::size_t home(std::string_view name) const;
  // Where the name's row is noted, or the empty place where it would be.
  std::size_t place_of(std::string_view name) const;
  void note(std::string_view name, std::uint32_t slot);
  void take_note_away(std::size_t place);
  std::uint32_t new_row();
  std::uint32_t put(const events::Member& event);  // the row
  void remove(std::string_view name);
  void release(std::uint32_t slot);
  void release_kept();
  Listing open(std::vector<Entry> entries);
  // By name, unless there are too many.
  void sort(std::vector<Entry>& entries) const;

  std::vector<Row> rows_;
  std::vector<std::uint32_t> free_;
  std::vector<std::uint32_t> kept_;  // reaped, but in an open listing perhaps
  const HashKey key_ = random_place_key();
  std::vector<std::uint32_t> index_;  // slot + 1, open addressing by name; 0: empty
  std::size_t size_ = 0, living_ = 0;
  TagSets tag_sets_;
  CallbackList<const Change&> changes_;
  std::string encoded_;  // room for the tags of the row that is being applied

  std::uint64_t generation_ = 0;   // of the listings that are not lost
  std::size_t open_listings_ = 0;  // of this generation
};

// Move-only. Rows may be applied to the mirror between calls.
class MembersMirror::Listing {
 public:
  Listing(Listing&& other) noexcept;
  Listing& operator=(Listing&& other) noexcept;
  ~Listing();

  // Drops those members for which wanted(const MemberView&) is false, from where the last call
  // stopped, until `enough()` or the end; true: there are more to be looked at. Nothing else may be
  // called before it was false, but for lost().
  template <class Wanted, class Enough>
  bool select(Wanted&& wanted, Enough&& enough);

  // How many next() gives in all.
  std::size_t size() const { return entries_.size(); }
  std::size_t left() const { return entries_.size() - given_; }
  // The rest is not there any more; next() must not be called.
  bool lost() const { return mirror_->generation_ != generation_; }
  // Wants left() > 0. Valid until the mirror's next apply().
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
  std::size_t given_ = 0;
  std::size_t looked_at_ = 0, selected_ = 0;  // by select()
};

template <class Wanted, class Enough>
bool MembersMirror::Listing::select(Wanted&& wanted, Enough&& enough) {
  while (looked_at_ < entries_.size()) {
    if (enough()) return true;
    const std::size_t at = looked_at_++;
    if (wanted(view_at(at))) entries_[selected_++] = entries_[at];
  }
  end_selection();
  return false;
}

template <class Wanted>
MembersMirror::Listing MembersMirror::list(Wanted&& wanted) {
  std::vector<Entry> entries;
  entries.reserve(size_);
  for (std::uint32_t slot = 0; slot < rows_.size(); ++slot) {
    const Row& row = rows_[slot];
    if (!row.listed || !wanted(view_of(row))) continue;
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

}  // namespace starling::agent
