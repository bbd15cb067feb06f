// A member as handlers, RPC clients and the command line see it.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::member {

using Tags = std::map<std::string, std::string>;

// Returns whether memberlist counts the member as live: alive, or leaving but still present.
constexpr bool is_live_status(MemberStatus status) {
  return status == MemberStatus::alive || status == MemberStatus::leaving;
}

// An owning copy of a row.
struct MemberInfo {
  std::string name;
  IpAddress address;
  std::uint16_t port = 0;
  Tags tags;
  std::string status;  // Serf's status name: none, alive, leaving, left, failed
  Versions versions;
  friend bool operator==(const MemberInfo&, const MemberInfo&) = default;
};

// A non-owning view of a row, with its tags encoded as in RPC responses (tag_sets.h).
struct MemberView {
  std::string_view name;
  Endpoint endpoint;
  MemberStatus status = MemberStatus::none;
  Versions versions;
  std::string_view tags;
};

}  // namespace starling::member
