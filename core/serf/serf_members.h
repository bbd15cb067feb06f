// SerfMembers: Serf's per-member state (status, status time, time of departure), indexed by the
// slot in the member table.
//
// protocol/serf sections 6 and 8. memberlist's table tracks reachability; this class tracks the
// status that Serf reports: alive, leaving, left or failed. It applies the transitions of
// status_rules.h to the columns, the lists of failed and left members, and the counts. Each input
// returns an Outcome for the shard to act on. Owned by the shard that owns the slots, and called on
// its thread.
//
// Bounds: `members_max` rows, taken from the arena at construction. Every call is O(1), except that
// reap() is O(budget). Name, address, tags and versions stay in the member table. An alive member
// costs 9 bytes, because the other columns are written only for leaving, left and failed members.
#pragma once

#include <array>
#include <concepts>
#include <optional>
#include <span>

#include "core/base/arena.h"
#include "core/base/instant_column.h"
#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/serf/intents.h"
#include "core/serf/status_rules.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"

namespace starling {

// The actions that the shard must take after a call. Aligned so that it is passed as one word.
struct alignas(8) Outcome {
  std::optional<MemberEventKind> event;  // the event to report
  bool rebroadcast = false;              // queue the received bytes unchanged
  bool refute = false;                   // broadcast a join intent stamped with the member clock
  bool erase = false;                    // report member-reap, then call erase()
  bool erase_after_delay = false;        // arm a 6 s timer, then erase if prune_due()
  bool flap = false;  // count a flap: the member rejoined within the flap timeout
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

class SerfMembers {
 public:
  // A member that returns sooner than `flap_timeout` after it failed counts as flapping.
  SerfMembers(Arena& arena, std::uint32_t members_max,
              Duration flap_timeout = std::chrono::seconds(60));
  static std::size_t footprint(std::uint32_t members_max);

  // Call when memberlist reports the member alive. `recent` is RecentIntents::find() of its name,
  // and is used only if the slot holds no Serf member yet.
  Outcome joined(Slot slot, Instant now, std::optional<RecentIntent> recent = std::nullopt);

  // Call when memberlist reports the member dead or left.
  Outcome gone(Slot slot, Instant now);

  // Call when memberlist reports changed metadata. Yields an event if the slot holds a member.
  Outcome updated(Slot slot) const;

  struct LeaveOptions {
    bool is_self = false;
    // The local member is neither leaving nor left, so it refutes leave intents about itself.
    bool self_alive = false;
    bool prune = false;
    bool wins_tie = false;  // it also applies at the time of the current status
  };
  // The slot must hold a member; for unknown names use RecentIntents.
  Outcome leave_intent(Slot slot, LamportTime time, LeaveOptions options);
  Outcome join_intent(Slot slot, LamportTime time);

  // Whether the member is still marked for pruning; a rejoin clears the mark. Call when the timer
  // of erase_after_delay fires. If true, the shard reports member-reap and calls erase().
  bool prune_due(Slot slot) const;

  // Sets the member's status to none and removes it from the lists.
  void erase(Slot slot);

  // reap() continues a sweep over the failed and left lists, and erases members that have been gone
  // longer than their timeout. It examines at most `budget` members. For each expired member it
  // calls on_reap(Slot) while the row still exists, and then erase(). Returns true when the sweep
  // is complete; the next call starts a new sweep.
  struct ReapTimeouts {
    Duration reconnect;  // failed members
    Duration tombstone;  // left members
    // Caps both timeouts for members with a pending prune; see prune_due().
    Duration prune = Duration::max();
  };
  template <std::invocable<Slot> OnReap>
  bool reap(Instant now, ReapTimeouts timeouts, std::uint32_t budget, OnReap&& on_reap);

  // Returns a random failed member to reconnect to with probability min(1, failed / max(1, alive)),
  // using the numbers of counts(). Returns nullopt otherwise. See protocol/serf section 8.
  std::optional<Slot> reconnect_candidate(Rng& rng) const;

  bool contains(Slot slot) const { return status(slot) != MemberStatus::none; }
  MemberStatus status(Slot slot) const {
    return static_cast<MemberStatus>(status_[index_of(slot)] & status_bits);
  }
  LamportTime status_time(Slot slot) const { return status_time_[index_of(slot)]; }
  // Records when the member began leaving. Shares the column of gone_since().
  void set_leaving_since(Slot slot, Instant now) { gone_since_.set(index_of(slot), now); }
  // Sets a leaving member back to alive, without an event. For a member that announced a leave but
  // stayed.
  void cancel_leave(Slot slot);

  // Returns when the member failed, left or began leaving, rounded by InstantColumn. Meaningless
  // for other statuses.
  Instant gone_since(Slot slot) const { return gone_since_.at(index_of(slot)); }

  // In no particular order; valid until the next change.
  std::span<const Slot> failed() const { return list(failed_list); }
  std::span<const Slot> left() const { return list(left_list); }
  std::span<const Slot> leaving() const { return list(leaving_list); }

  struct Counts {
    std::uint32_t total = 0;  // every status but none
    std::uint32_t alive = 0;  // alive or leaving: still reachable
    std::uint32_t leaving = 0;
    std::uint32_t failed = 0;
    std::uint32_t left = 0;
  };
  Counts counts() const;

  // Bytes of the columns that one alive member touches.
  static constexpr std::size_t alive_row_bytes = sizeof(std::uint8_t) + sizeof(LamportTime);

 private:
  static constexpr std::size_t failed_list = 0, left_list = 1, leaving_list = 2;
  struct List {
    std::span<Slot> slots;
    std::uint32_t size = 0;
    std::uint32_t swept = 0;  // position of the current reap sweep
  };

  std::span<const Slot> list(std::size_t which) const {
    return std::span<const Slot>(lists_[which].slots).first(lists_[which].size);
  }
  void apply(Slot slot, const Transition& transition, Instant now);
  Outcome follow(Slot slot, const Transition& transition, Instant now);
  void set_status(Slot slot, MemberStatus status);
  void set_prune_pending(Slot slot, bool pending);
  void list_add(std::size_t which, Slot slot);
  void list_remove(std::size_t which, Slot slot);
  // Returns the list that holds members of this status, if any.
  static std::optional<std::size_t> list_of(MemberStatus status);

  static constexpr std::uint8_t status_bits = 0x7f, prune_bit = 0x80;
  std::span<std::uint8_t> status_;  // MemberStatus, plus prune_bit while a prune is pending
  std::span<LamportTime> status_time_;
  InstantColumn gone_since_;
  std::span<std::uint32_t> position_;  // index in the member's list, if it is in one
  std::array<List, 3> lists_;
  Duration flap_timeout_;
  std::uint32_t total_ = 0;
};

// Defined inline because every join goes through these functions.

inline std::optional<std::size_t> SerfMembers::list_of(MemberStatus status) {
  switch (status) {
    case MemberStatus::failed:
      return failed_list;
    case MemberStatus::left:
      return left_list;
    case MemberStatus::leaving:
      return leaving_list;
    case MemberStatus::none:
    case MemberStatus::alive:
      return std::nullopt;
  }
  return std::nullopt;
}

inline void SerfMembers::set_prune_pending(Slot slot, bool pending) {
  std::uint8_t& row = status_[index_of(slot)];
  row = static_cast<std::uint8_t>((row & status_bits) | (pending ? prune_bit : 0));
}

// Also updates the lists, as Transition::move describes: a failed, left or leaving member is in the
// list of its status and in no other.
inline void SerfMembers::set_status(Slot slot, MemberStatus status) {
  const MemberStatus known = this->status(slot);
  if (known == status) return;
  if (known == MemberStatus::none) ++total_;
  if (status == MemberStatus::none) --total_;
  if (const auto list = list_of(known)) list_remove(*list, slot);
  if (const auto list = list_of(status)) list_add(*list, slot);
  std::uint8_t& row = status_[index_of(slot)];
  row = static_cast<std::uint8_t>((row & prune_bit) | static_cast<std::uint8_t>(status));
}

inline void SerfMembers::apply(Slot slot, const Transition& transition, Instant now) {
  set_status(slot, transition.status);
  if (transition.gone == GoneSinceUpdate::set) gone_since_.set(index_of(slot), now);
  if (transition.gone == GoneSinceUpdate::clear) gone_since_.clear(index_of(slot));
}

inline Outcome SerfMembers::joined(Slot slot, Instant now, std::optional<RecentIntent> recent) {
  const MemberStatus before = status(slot);
  const bool flap = before == MemberStatus::failed && now - gone_since(slot) < flap_timeout_;
  if (before != MemberStatus::none) recent.reset();

  const Transition transition =
      on_joined(before, recent ? std::optional(recent->kind) : std::nullopt);
  apply(slot, transition, now);
  if (recent) status_time_[index_of(slot)] = recent->time;
  set_prune_pending(slot, false);
  return {.event = transition.event, .flap = flap};
}

template <std::invocable<Slot> OnReap>
bool SerfMembers::reap(Instant now, ReapTimeouts timeouts, std::uint32_t budget, OnReap&& on_reap) {
  for (const std::size_t which : {failed_list, left_list}) {
    List& list = lists_[which];
    const Duration timeout = which == failed_list ? timeouts.reconnect : timeouts.tombstone;
    while (list.swept < list.size) {
      if (budget == 0) return false;
      --budget;
      const Slot slot = list.slots[list.swept];
      if (now - gone_since(slot) <=
          (prune_due(slot) ? std::min(timeout, timeouts.prune) : timeout)) {
        ++list.swept;
        continue;
      }
      on_reap(slot);
      // Another member moves into the erased position, so `swept` does not advance.
      if (contains(slot)) erase(slot);
    }
  }
  for (const std::size_t which : {failed_list, left_list}) lists_[which].swept = 0;
  return true;
}

}  // namespace starling
