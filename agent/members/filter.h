// Which members a members-filtered request wants. protocol/serf section 17.
//
// Each expression is anchored as ^EXPR$ without a group, as Serf does: `a|b` means `^a|b$`. What is
// too large is not valid, see ExpressionBudget. One filter is for one walk over the members.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/bounded_regex.h"
#include "agent/members/info.h"
#include "agent/members/requests.h"

namespace starling::agent {

class MemberFilter {
 public:
  // nullopt when an expression is not valid.
  static std::optional<MemberFilter> from(const MembersFilteredRequest& request);

  // Equal tags are looked at once, as long as they are the same bytes in memory.
  bool matches(const MemberView& member);
  // Members may have changed since the last call: their tags are looked at again.
  void go_on() { judged_.fill({}); }

 private:
  struct Judged {
    const char* tags = nullptr;
    bool match = false;
  };
  bool match_tags(std::string_view encoded) const;

  std::array<Judged, 256> judged_{};    // by address; who falls on another's place replaces it
  std::optional<BoundedRegex> name_;    // none: any
  std::optional<BoundedRegex> status_;  // none: any
  std::vector<std::pair<std::string, BoundedRegex>> tags_;
};

}  // namespace starling::agent
