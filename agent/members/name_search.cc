#include "agent/members/name_search.h"

#include "core/base/hash.h"
#include "core/swim/versions.h"

namespace starling::agent {

NameSearch::NameSearch(std::string_view member, std::span<const NameHash> hashes)
    : member_(member), place_(to_number(hash_name(member))) {
  nearest_.fill({UINT64_MAX, ""});
  for (const NameHash hash : hashes) names_.emplace_back(hash, "");
}

bool NameSearch::look_on(const MembersMirror& members, std::size_t rows) {
  const std::optional<MemberView> self = members.find(member_);
  return members.visit_more(walk_, rows, [&](const MemberView& member) {
    const NameHash hash = hash_name(member.name);
    for (auto& [wanted, name] : names_) {
      if (wanted == hash) name = member.name;
    }
    const bool watches =
        (member.versions.abilities & ability_heartbeats) != 0 && lives(member.status);
    // Skip members at the same endpoint, which would fail together with this one.
    const bool with_it = self && self->endpoint == member.endpoint;
    if (!watches || member.name == member_ || with_it) return;
    const std::uint64_t distance = place_ - to_number(hash);
    if (distance >= nearest_.back().first) return;
    std::pair<std::uint64_t, std::string> found{distance, std::string(member.name)};
    for (auto& each : nearest_) {
      if (found.first < each.first) std::swap(found, each);
    }
  });
}

std::vector<std::string> NameSearch::observers() const {
  std::vector<std::string> names;
  for (const auto& [distance, watcher] : nearest_) {
    if (!watcher.empty()) names.push_back(watcher);
  }
  return names;
}

std::string NameSearch::name_of(NameHash hash) const {
  for (const auto& [wanted, name] : names_) {
    if (wanted == hash) return name;
  }
  return "";
}

}  // namespace starling::agent
