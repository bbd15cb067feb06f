// Selects the members that match a members-filtered request. protocol/serf section 17.
//
// As in Serf, each expression is anchored as ^EXPR$ without a group: `a|b` means `^a|b$`.
// A key of the form `svc.PREFIX*` matches if any tag with that prefix does.
// Expressions that exceed the RegexBudget are invalid. Use one filter per scan of the members.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "agent/host/requests.h"
#include "node/member/base/bounded_regex.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

// The status expression that also selects the failed members that stale discovery retains. To a
// Serf agent it means "alive".
inline constexpr std::string_view serving_status = "alive|retained";

class MemberFilter {
 public:
  // Returns nullopt if an expression is invalid. With serving_status, a failed member counts as
  // alive if `retains` returns true for its name.
  static std::optional<MemberFilter> from(const MembersFilteredRequest& request,
                                          std::function<bool(std::string_view)> retains = {});

  // Returns whether the member matches. The result of the tag expressions is cached, keyed by the
  // memory address of the member's encoded tags.
  bool matches(const MemberView& member);
  // Clears the tag cache. Call it whenever members may have changed since the last match.
  void clear_cache() { cache_.fill({}); }

 private:
  struct CachedMatch {
    const char* tags = nullptr;
    bool match = false;
  };
  bool match_tags(std::string_view encoded) const;

  std::array<CachedMatch, 256> cache_{};  // direct-mapped by address; a collision evicts
  std::optional<BoundedRegex> name_;      // unset matches any name
  std::optional<BoundedRegex> status_;    // unset matches any status
  std::vector<std::pair<std::string, BoundedRegex>> tags_;
  std::function<bool(std::string_view)> retains_;
};

}  // namespace starling::agent
