// A member mirror that tests fill with synthetic engine events.
#pragma once

#include <string>

#include "agent/base/member_names.h"
#include "node/member/mirror/mirror.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {

struct SomeMembers {
  MembersMirror mirror;

  void put(const std::string& name, const Tags& tags, MemberStatus status = MemberStatus::alive,
           const IpAddress& address = IpAddress::v4(10, 0, 0, 1)) {
    apply_event(name, tags, status, MemberEventKind::update, address);
  }
  void leave(const std::string& name) {
    apply_event(name, {}, MemberStatus::left, MemberEventKind::leave, {});
  }
  void reap(const std::string& name) {
    apply_event(name, {}, MemberStatus::failed, MemberEventKind::reap, {});
  }

 private:
  void apply_event(const std::string& name, const Tags& tags, MemberStatus status,
                   MemberEventKind change, const IpAddress& address) {
    const std::string meta = metadata_of(tags, 5).value();
    events::Member event;
    event.name = name;
    event.status = status;
    event.change = change;
    event.endpoint = {address, 7946};
    event.meta = as_bytes(meta);
    mirror.apply(event);
  }
};

}  // namespace starling::agent
