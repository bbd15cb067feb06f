#include "agent/discovery/case_index.h"

#include <algorithm>

#include "node/member/base/go_text.h"

namespace starling::agent {

CaseIndex::CaseIndex(MembersMirror& members) : members_(members) {
  MembersMirror::Walk walk(0);
  members.visit_more(walk, members.rows(),
                     [&](const MemberView& member) { update(member.name, walk.row() - 1); });
  subscription_ = members.changes().add(
      [this](const MembersMirror::Change& change) { update(change.event.name, change.row); });
}

void CaseIndex::count_parent(std::string_view name, std::uint32_t row) {
  const std::size_t dot = name.find('.');
  if (dot == std::string_view::npos) return;
  if (row >= counted_.size()) counted_.resize(row + 1);
  const bool present = members_.row_of(name).has_value();
  if (counted_[row] == present) return;
  counted_[row] = present;
  std::string key = to_lower(name.substr(dot));
  std::ranges::reverse(key);
  if (present) {
    ++parents_[key];
  } else if (--parents_[key] == 0) {
    parents_.erase(key);
  }
}

bool CaseIndex::has_names_below(std::string_view lower_case) const {
  const std::string prefix = std::string(lower_case.rbegin(), lower_case.rend()) + '.';
  const auto at = parents_.lower_bound(prefix);
  return at != parents_.end() && at->first.starts_with(prefix);
}

void CaseIndex::update(std::string_view name, std::uint32_t row) {
  count_parent(name, row);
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
