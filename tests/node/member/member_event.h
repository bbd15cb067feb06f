// Builds member events as the engine reports them, for tests of code that stores or displays
// members.
#pragma once

#include <string_view>

#include "core/api/events.h"

namespace starling::member {

// The member is at 127.0.0.1:7946 and has the tag role=web. `name` must outlive the event.
inline events::Member member_event(std::string_view name, MemberStatus status,
                                   std::optional<MemberEventKind> change) {
  using namespace std::string_view_literals;
  events::Member event;
  event.name = name;
  event.status = status;
  event.change = change;
  event.endpoint = {IpAddress::v4(127, 0, 0, 1), 7946};
  event.meta = as_bytes("\xff\x81\xa4role\xa3web"sv);
  return event;
}
inline events::Member joined(std::string_view name) {
  return member_event(name, MemberStatus::alive, MemberEventKind::join);
}
inline events::Member reaped(std::string_view name) {
  return member_event(name, MemberStatus::left, MemberEventKind::reap);
}

}  // namespace starling::member
