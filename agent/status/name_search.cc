#include "agent/status/name_search.h"

#include "core/base/hash.h"
#include "core/swim/versions.h"

namespace starling::agent {

NameSearch::NameSearch(std::string_view member, std::span<const NameHash> hashes,
                       std::span<const Endpoint> endpoints)
    : member_(member), ring_position_(to_number(hash_name(member))) {
  nearest_.fill({UINT64_MAX, ""});
  for (const NameHash hash : hashes) names_.emplace_back(hash, "");
  for (const Endpoint& endpoint : endpoints) endpoint_names_.emplace_back(endpoint, "");
}

bool NameSearch::scan_more(const MembersMirror& members, std::size_t rows) {
  const std::optional<MemberView> self = members.find(member_);
  return members.visit_more(walk_, rows, [&](const MemberView& member) {
    const NameHash hash = hash_name(member.name);
    for (auto& [requested, name] : names_) {
      if (requested == hash) name = member.name;
    }
    for (auto& [requested, name] : endpoint_names_) {
      if (name.empty() && requested == member.endpoint && is_live_status(member.status)) {
        name = member.name;
      }
    }
    const bool can_observe =
        (member.versions.abilities & ability_heartbeats) != 0 && is_live_status(member.status);
    // Skip members at the same endpoint, which would fail together with this one.
    const bool same_endpoint = self && self->endpoint == member.endpoint;
    if (!can_observe || member.name == member_ || same_endpoint) return;
    const std::uint64_t distance = ring_position_ - to_number(hash);
    if (distance >= nearest_.back().first) return;
    std::pair<std::uint64_t, std::string> found{distance, std::string(member.name)};
    for (auto& each : nearest_) {
      if (found.first < each.first) std::swap(found, each);
    }
  });
}

std::vector<std::string> NameSearch::observers() const {
  std::vector<std::string> names;
  for (const auto& [distance, observer] : nearest_) {
    if (!observer.empty()) names.push_back(observer);
  }
  return names;
}

std::string NameSearch::name_of(NameHash hash) const {
  for (const auto& [requested, name] : names_) {
    if (requested == hash) return name;
  }
  return "";
}

std::string NameSearch::name_at(const Endpoint& endpoint) const {
  for (const auto& [requested, name] : endpoint_names_) {
    if (requested == endpoint) return name;
  }
  return "";
}

}  // namespace starling::agent
