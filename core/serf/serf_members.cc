#include "core/serf/serf_members.h"

#include <algorithm>

#include "wire/base/check.h"

namespace starling {

std::size_t SerfMembers::footprint(std::uint32_t members_max) {
  Footprint footprint;
  footprint.make<std::uint8_t>(members_max);
  footprint.make<LamportTime>(members_max);
  footprint.add(InstantColumn::footprint(members_max));
  footprint.make<std::uint32_t>(members_max);
  for (std::size_t list = 0; list < 3; ++list) footprint.make<Slot>(members_max);
  return footprint.total();
}

SerfMembers::SerfMembers(Arena& arena, std::uint32_t members_max, Duration flap_timeout)
    : status_(arena.make<std::uint8_t>(members_max)),
      status_time_(arena.make<LamportTime>(members_max)),
      gone_since_(arena, members_max),
      position_(arena.make<std::uint32_t>(members_max)),
      flap_timeout_(flap_timeout) {
  for (List& list : lists_) list.slots = arena.make<Slot>(members_max);
}

Outcome SerfMembers::gone(Slot slot, Instant now) {
  return follow(slot, on_gone(status(slot)), now);
}

Outcome SerfMembers::updated(Slot slot) const {
  if (!contains(slot)) return {};
  return {.event = MemberEventKind::update};
}

Outcome SerfMembers::leave_intent(Slot slot, LamportTime time, LeaveOptions options) {
  CHECK(contains(slot));
  if (!is_new(time, status_time(slot)) && !(options.wins_tie && time == status_time(slot)))
    return {};
  if (options.is_self && options.self_alive) return {.event = std::nullopt, .refute = true};

  status_time_[index_of(slot)] = time;
  // A failed member that turns out to have left keeps its `gone_since`, so no new time is needed.
  Outcome outcome = follow(slot, on_leave_intent(status(slot)), gone_since(slot));
  outcome.rebroadcast = true;
  if (options.prune) {
    // Give a leaving member time to leave memberlist too. Otherwise its next message would add it
    // again.
    const bool delayed = status(slot) == MemberStatus::leaving;
    outcome.erase = !delayed;
    outcome.erase_after_delay = delayed;
    set_prune_pending(slot, delayed);
  }
  return outcome;
}

Outcome SerfMembers::join_intent(Slot slot, LamportTime time) {
  CHECK(contains(slot));
  if (!is_new(time, status_time(slot))) return {};
  status_time_[index_of(slot)] = time;
  Outcome outcome = follow(slot, on_join_intent(status(slot)), gone_since(slot));
  outcome.rebroadcast = true;
  if (status(slot) == MemberStatus::alive) set_prune_pending(slot, false);
  return outcome;
}

void SerfMembers::cancel_leave(Slot slot) {
  CHECK(status(slot) == MemberStatus::leaving);
  apply(slot, on_join_intent(MemberStatus::leaving), gone_since(slot));
  set_prune_pending(slot, false);
}

bool SerfMembers::prune_due(Slot slot) const {
  return (status_[index_of(slot)] & prune_bit) != 0;
}

void SerfMembers::erase(Slot slot) {
  CHECK(contains(slot));
  set_status(slot, MemberStatus::none);
  status_time_[index_of(slot)] = {};
  gone_since_.clear(index_of(slot));
  set_prune_pending(slot, false);
}

Outcome SerfMembers::follow(Slot slot, const Transition& transition, Instant now) {
  if (!transition.applies) return {};
  apply(slot, transition, now);
  return {.event = transition.event};
}

std::optional<Slot> SerfMembers::reconnect_candidate(Rng& rng) const {
  const std::uint32_t failed_count = lists_[failed_list].size;
  if (failed_count == 0) return std::nullopt;
  const std::uint32_t others = std::max(1u, counts().alive);
  if (rng.below(others) >= failed_count) return std::nullopt;
  return lists_[failed_list].slots[rng.below(failed_count)];
}

SerfMembers::Counts SerfMembers::counts() const {
  Counts counts;
  counts.total = total_;
  counts.leaving = lists_[leaving_list].size;
  counts.failed = lists_[failed_list].size;
  counts.left = lists_[left_list].size;
  counts.alive = total_ - counts.failed - counts.left;
  return counts;
}

void SerfMembers::list_add(std::size_t which, Slot slot) {
  List& list = lists_[which];
  position_[index_of(slot)] = list.size;
  list.slots[list.size++] = slot;
}

void SerfMembers::list_remove(std::size_t which, Slot slot) {
  List& list = lists_[which];
  const std::uint32_t hole = position_[index_of(slot)];
  const Slot last = list.slots[--list.size];
  list.slots[hole] = last;
  position_[index_of(last)] = hole;
}

}  // namespace starling
