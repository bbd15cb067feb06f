// CaseIndex: finds a member by the lower-case form of its name, because DNS ignores case.
//
// It follows member changes and stores only names that contain upper-case letters. Owned by
// DnsAnswers; control thread only.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "agent/base/member_names.h"
#include "member/mirror/mirror.h"

namespace starling::agent {

class CaseIndex {
 public:
  // `members` must outlive it.
  explicit CaseIndex(MembersMirror& members);
  CaseIndex(const CaseIndex&) = delete;
  CaseIndex& operator=(const CaseIndex&) = delete;

  // If several names differ only in case, returns one of them. Valid until members change.
  std::optional<MemberView> find(std::string_view lower_case) const;

 private:
  void update(std::string_view name);

  const MembersMirror& members_;
  std::set<std::pair<std::string, std::string>> names_;  // (lower-case name, original name)
  CallbackHandle subscription_;
};

}  // namespace starling::agent
