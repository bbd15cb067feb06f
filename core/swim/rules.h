// The rules for alive, suspect and dead messages (protocol/memberlist section 10), as pure
// functions. They are the incarnation rules of SWIM (Das, Gupta, Motivala 2002) as memberlist
// applies them.
//
// The functions use no table, clock or I/O, so tests can cover every combination of inputs. The
// caller looks up the facts, applies the verdict, and sends messages and events.
#pragma once

#include <cstdint>

#include "wire/base/types.h"

namespace starling {

// The local state of the member that a suspect or dead message names.
struct Known {
  bool exists = false;
  MemberState state = MemberState::dead;
  Incarnation incarnation{};
  bool is_self = false;
  bool suspicion_running = false;
};

enum class Verdict : std::uint8_t {
  ignore,   // nothing changes
  confirm,  // add the accuser to the running suspicion; rebroadcast if the accuser is new
  refute,   // a false claim about a local member: broadcast a higher incarnation
  accept,   // apply the message and rebroadcast it
};

// Section 10.3.
constexpr Verdict judge_suspect(Known known, Incarnation claimed) {
  if (!known.exists || claimed < known.incarnation) return Verdict::ignore;
  if (known.suspicion_running) return Verdict::confirm;
  if (known.state != MemberState::alive) return Verdict::ignore;
  return known.is_self ? Verdict::refute : Verdict::accept;
}

// Section 10.4. On refute and accept, the caller first ends any running suspicion. `from_self` (the
// message's From equals its Node) never changes the verdict, even for a local member. It only
// selects the resulting state, see state_after_dead.
constexpr Verdict judge_dead(Known known, Incarnation claimed, bool /*from_self*/, bool leaving) {
  if (!known.exists || claimed < known.incarnation) return Verdict::ignore;
  if (known.state == MemberState::dead || known.state == MemberState::left) return Verdict::ignore;
  if (known.is_self && !leaving) return Verdict::refute;
  return Verdict::accept;
}

constexpr MemberState state_after_dead(bool from_self) {
  return from_self ? MemberState::left : MemberState::dead;
}

// The inputs of section 10.2, after the version check (7.1) and the alive delegate have passed.
struct AliveFacts {
  bool exists = false;     // if false, `stored`, `state` and `reclaim_due` are ignored
  bool is_self = false;    // the message names a member that this node hosts
  bool bootstrap = false;  // produced by this node itself
  bool leaving = false;    // that hosted member is leaving
  Incarnation stored{};
  MemberState state = MemberState::dead;
  bool reclaim_due = false;      // dead for longer than the reclaim time or the retention time
  bool address_differs = false;  // different host or port, in any encoding (core/base/endpoint.h)
  Incarnation claimed{};
  bool address_allowed = true;  // permitted by the AllowList
  bool same_content = false;  // for a local member: metadata, versions and address bytes all match
};

enum class AliveVerdict : std::uint8_t {
  ignore,
  conflict,  // notify the conflict delegate; nothing is stored or gossiped
  refute,    // about a local member, and differs from its current state
  accept,    // end any suspicion, store the message and broadcast it; list a new member
};

// Section 10.2. An unknown name with incarnation 0 is ignored and gets no row.
constexpr AliveVerdict judge_alive(const AliveFacts& facts) {
  if (facts.leaving && facts.is_self) return AliveVerdict::ignore;
  const bool must_be_allowed = !facts.exists || facts.address_differs;
  if (must_be_allowed && !facts.address_allowed) return AliveVerdict::ignore;

  const Incarnation stored = facts.exists ? facts.stored : Incarnation{0};
  bool new_address = false;
  if (facts.exists && facts.address_differs) {
    const bool reclaimable =
        facts.state == MemberState::left || (facts.state == MemberState::dead && facts.reclaim_due);
    if (!reclaimable) return AliveVerdict::conflict;
    new_address = true;
  }

  if (facts.is_self) {
    if (facts.claimed < stored) return AliveVerdict::ignore;
    if (facts.bootstrap) return AliveVerdict::accept;
    const bool is_own_message = facts.claimed == stored && facts.same_content;
    return is_own_message ? AliveVerdict::ignore : AliveVerdict::refute;
  }
  if (facts.claimed <= stored && !new_address) return AliveVerdict::ignore;
  return AliveVerdict::accept;
}

// The event that an accepted alive message causes for the application (section 10.2 step 10).
enum class StatusChange : std::uint8_t { none, join, update };

// `before` is the state before the message, or dead if the member was unknown.
constexpr StatusChange change_after_alive(MemberState before, bool meta_changed) {
  if (before == MemberState::dead || before == MemberState::left) return StatusChange::join;
  return meta_changed ? StatusChange::update : StatusChange::none;
}

// Returns true for the states in which the application sees a member as live (section 9).
constexpr bool is_exposed(MemberState state) {
  return state == MemberState::alive || state == MemberState::suspect;
}

// How an entry of a push/pull node list is applied (section 10.6).
enum class MergeAction : std::uint8_t {
  ignore,
  alive,    // as an alive message, not bootstrap
  suspect,  // as a suspect message from this node; also used for dead entries
  left,     // as a dead message from the member itself
};

constexpr MergeAction merge_action(std::int64_t state) {
  switch (state) {
    case 0:
      return MergeAction::alive;
    case 1:
    case 2:
      return MergeAction::suspect;
    case 3:
      return MergeAction::left;
    default:
      return MergeAction::ignore;
  }
}

}  // namespace starling
