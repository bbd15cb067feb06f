#include "agent/discovery/case_index.h"

#include <algorithm>

#include "member/base/go_text.h"

namespace starling::agent {

CaseIndex::CaseIndex(MembersMirror& members) : members_(members) {
  MembersMirror::Walk walk(0);
  members.visit_more(walk, members.rows(), [&](const MemberView& member) { update(member.name); });
  subscription_ = members.changes().add(
      [this](const MembersMirror::Change& change) { update(change.event.name); });
}

void CaseIndex::update(std::string_view name) {
  if (std::ranges::none_of(name, [](char c) { return c >= 'A' && c <= 'Z'; })) return;
  std::pair both(to_lower(name), std::string(name));
  if (members_.row_of(name)) {
    names_.insert(std::move(both));
  } else {
    names_.erase(both);
  }
}

std::optional<MemberView> CaseIndex::find(std::string_view lower_case) const {
  const auto at = names_.lower_bound({std::string(lower_case), ""});
  if (at == names_.end() || at->first != lower_case) return std::nullopt;
  return members_.find(at->second);
}

}  // namespace starling::agent
