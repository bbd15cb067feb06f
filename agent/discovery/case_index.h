// CaseIndex: finds a member by the lower-case form of its name, because DNS ignores case.
//
// It follows member changes and stores only names that contain upper-case letters, and the parent
// domains of names with dots. Owned by DnsAnswers; control thread only.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/base/member_names.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class CaseIndex {
 public:
  // `members` must outlive it.
  explicit CaseIndex(MembersMirror& members);
  CaseIndex(const CaseIndex&) = delete;
  CaseIndex& operator=(const CaseIndex&) = delete;

  // If several names differ only in case, returns one of them. Valid until members change.
  std::optional<MemberView> find(std::string_view lower_case) const;
  // Returns whether a member's name ends with a dot and `lower_case`.
  bool has_names_below(std::string_view lower_case) const;

 private:
  void update(std::string_view name, std::uint32_t row);
  void count_parent(std::string_view name, std::uint32_t row);

  const MembersMirror& members_;
  std::set<std::pair<std::string, std::string>> names_;  // (lower-case name, original name)
  // Members by parent domain. A key is reversed, so that a suffix lookup is a prefix lookup.
  std::map<std::string, std::uint32_t> parents_;
  std::vector<bool> counted_;  // by row: the member is counted in parents_
  CallbackHandle subscription_;
};

}  // namespace starling::agent
