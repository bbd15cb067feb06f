#include "agent/discovery/address_index.h"

#include <algorithm>

#include "agent/members/service_tag.h"
#include "core/base/endpoint.h"
#include "member/base/go_text.h"

namespace starling::agent {

AddressIndex::AddressIndex(MembersMirror& members, ContactMonitor* contact)
    : members_(members), contact_(contact) {
  for (std::uint32_t row = 0; row < members.rows(); ++row) update(row);
  subscription_ =
      members.changes().add([this](const MembersMirror::Change& change) { update(change.row); });
  if (contact != nullptr)
    retention_ = contact->changes().add([this](std::uint32_t row) { update(row); });
}

void AddressIndex::remove(std::uint32_t row) {
  rows_.erase({member_addresses_[row], row});
  const auto [first, last] = instance_addresses_.equal_range(row);
  for (auto at = first; at != last; ++at) rows_.erase({at->second, row});
  instance_addresses_.erase(first, last);
}

void AddressIndex::update(std::uint32_t row) {
  if (row >= member_addresses_.size()) member_addresses_.resize(row + 1);
  remove(row);
  MembersMirror::Walk walk(row);
  members_.visit_more(walk, 1, [&](const MemberView& member) {
    if (!is_live_status(member.status) && !(contact_ != nullptr && contact_->retains(row))) return;
    member_addresses_[row] = unmapped(member.endpoint.address);
    rows_.emplace(member_addresses_[row], row);
    for (const ServiceTag& tag : services_of(member.tags, {})) {
      if (!tag.address.empty() && rows_.emplace(tag.address, row).second)
        instance_addresses_.emplace(row, tag.address);
    }
  });
}

std::set<std::string> AddressIndex::names_at(const IpAddress& address) const {
  std::set<std::string> names;
  const auto add_names = [&](const MemberView& member) {
    if (unmapped(member.endpoint.address) == address) {
      names.insert(std::string(member.name) + ".node");
      return;
    }
    for (const ServiceTag& tag : services_of(member.tags, {})) {
      if (tag.address == address) names.insert(tag.name + ".service");
    }
  };
  auto at = rows_.lower_bound({address, 0U});
  for (std::size_t i = 0; i < members_max && at != rows_.end() && at->first == address; ++i, ++at) {
    MembersMirror::Walk walk(at->second);
    members_.visit_more(walk, 1, add_names);
  }
  return names;
}

std::optional<IpAddress> parse_reverse_name(std::string_view name) {
  const bool v4 = name.ends_with(".in-addr.arpa");
  if (!v4 && !name.ends_with(".ip6.arpa")) return std::nullopt;
  std::vector<std::string> labels = split(name, '.');
  if (labels.size() != (v4 ? 4U : 32U) + 2 || name.contains(':')) return IpAddress();
  labels.resize(labels.size() - 2);
  std::ranges::reverse(labels);
  std::string text;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    if (i > 0 && (v4 || i % 4 == 0)) text += v4 ? '.' : ':';
    text += labels[i];
  }
  return parse_service_address(text).value_or(IpAddress());
}

}  // namespace starling::agent
