// Serf's member status transitions, as pure functions.
//
// protocol/serf section 6. Serf ignores memberlist's own distinction between left and dead. A
// member that memberlist reports gone counts as left only if a leave intent arrives, before or
// after. The functions use no table, clock or output, so tests can cover every combination.
#pragma once

#include <optional>

#include "core/serf/member_event.h"
#include "wire/base/types.h"

namespace starling {

// The kind of an intent. Also stored for names that are not members yet.
enum class IntentKind : std::uint8_t { join, leave };

// The effect of a transition on the lists of failed and left members.
enum class ListMove : std::uint8_t { none, to_failed, to_left, out };

// The effect of a transition on the member's gone_since time.
enum class GoneSinceUpdate : std::uint8_t { keep, set, clear };

struct Transition {
  MemberStatus status = MemberStatus::none;  // the status afterwards
  std::optional<MemberEventKind> event;
  ListMove move = ListMove::none;
  GoneSinceUpdate gone = GoneSinceUpdate::keep;
  bool applies = true;  // false if the input is invalid in this status and must be ignored

  friend constexpr bool operator==(const Transition&, const Transition&) = default;
};

// An intent counts only if it is newer than the last one applied to the member.
constexpr bool is_new(LamportTime intent, LamportTime status_time) {
  return status_time < intent;
}

// The transition when memberlist reports the member alive. `recent` is an intent received before
// the name was a member. It does not affect known members.
constexpr Transition on_joined(MemberStatus status, std::optional<IntentKind> recent) {
  if (status == MemberStatus::none && recent == IntentKind::leave) {
    return {.status = MemberStatus::leaving,
            .event = MemberEventKind::join,
            .gone = GoneSinceUpdate::clear};
  }
  if (status == MemberStatus::failed || status == MemberStatus::left) {
    return {.status = MemberStatus::alive,
            .event = MemberEventKind::join,
            .move = ListMove::out,
            .gone = GoneSinceUpdate::clear};
  }
  return {.status = MemberStatus::alive,
          .event = MemberEventKind::join,
          .gone = GoneSinceUpdate::clear};
}

// The transition when memberlist reports the member dead or left. Serf treats both alike.
constexpr Transition on_gone(MemberStatus status) {
  if (status == MemberStatus::leaving) {
    return {.status = MemberStatus::left,
            .event = MemberEventKind::leave,
            .move = ListMove::to_left,
            .gone = GoneSinceUpdate::set};
  }
  if (status == MemberStatus::alive) {
    return {.status = MemberStatus::failed,
            .event = MemberEventKind::failed,
            .move = ListMove::to_failed,
            .gone = GoneSinceUpdate::set};
  }
  return {.status = status, .event = std::nullopt, .applies = false};
}

// The transition for a leave intent that is newer than the status time and is not refuted.
constexpr Transition on_leave_intent(MemberStatus status) {
  if (status == MemberStatus::alive) {
    return {.status = MemberStatus::leaving, .event = std::nullopt};
  }
  if (status == MemberStatus::failed) {
    return {
        .status = MemberStatus::left, .event = MemberEventKind::leave, .move = ListMove::to_left};
  }
  return {.status = status, .event = std::nullopt, .applies = status != MemberStatus::none};
}

// The transition for a join intent that is newer than the status time. It never revives a left or
// failed member.
constexpr Transition on_join_intent(MemberStatus status) {
  if (status == MemberStatus::leaving) {
    return {.status = MemberStatus::alive, .event = std::nullopt};
  }
  return {.status = status, .event = std::nullopt, .applies = status != MemberStatus::none};
}

}  // namespace starling
