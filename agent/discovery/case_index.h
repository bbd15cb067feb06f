// Members whose names have capitals, by the same names in lower case: DNS tells no case apart.
//
// Kept up by what happens to members; the others cost nothing. Owned by DnsAnswers, control thread
// only.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "agent/members/mirror.h"

namespace starling::agent {

class CaseIndex {
 public:
  // `members` must outlive it.
  explicit CaseIndex(MembersMirror& members);
  CaseIndex(const CaseIndex&) = delete;
  CaseIndex& operator=(const CaseIndex&) = delete;

  // Of several that differ in case alone, one. Valid until members change.
  std::optional<MemberView> find(std::string_view lower_case) const;

 private:
  void look_at(std::string_view name);

  const MembersMirror& members_;
  std::set<std::pair<std::string, std::string>> names_;  // in lower case, and as it is
  CallbackHandle seat_;
};

}  // namespace starling::agent
