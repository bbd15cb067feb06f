#include "agent/discovery/address_index.h"

#include <algorithm>

#include "agent/config/service_tag.h"
#include "core/base/endpoint.h"
#include "core/base/hash.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// With a million addresses, a lookup compares about a thousand.
std::uint64_t address_bucket(const IpAddress& address) {
  return hash_bytes(address.bytes(), 0) % 1024;
}

}  // namespace

AddressIndex::AddressIndex(MembersMirror& members, ContactMonitor* contact)
    : members_(members), contact_(contact) {
  for (std::uint32_t row = 0; row < members.rows(); ++row) update(row);
  subscription_ =
      members.changes().add([this](const MembersMirror::Change& change) { update(change.row); });
  if (contact != nullptr)
    retention_ = contact->changes().add([this](std::uint32_t row) { update(row); });
}

void AddressIndex::set_member_address(std::uint32_t row, const IpAddress& address) {
  if (row >= member_addresses_.size()) member_addresses_.resize(row + 1);
  const IpAddress before = std::exchange(member_addresses_[row], address);
  if (before == address) return;
  if (!before.empty()) member_rows_[address_bucket(before)].erase(row);
  if (!address.empty()) member_rows_[address_bucket(address)].insert(row);
}

void AddressIndex::update(std::uint32_t row) {
  const auto [first, last] = instance_addresses_.equal_range(row);
  for (auto at = first; at != last; ++at) instance_rows_.erase({at->second, row});
  instance_addresses_.erase(first, last);
  IpAddress address;
  MembersMirror::Walk walk(row);
  members_.visit_more(walk, 1, [&](const MemberView& member) {
    if (!is_live_status(member.status) && !(contact_ != nullptr && contact_->retains(row))) return;
    address = unmapped(member.endpoint.address);
    for (const ServiceTag& tag : services_of(member.tags, {})) {
      if (!tag.address.empty() && tag.address != address &&
          instance_rows_.emplace(tag.address, row).second)
        instance_addresses_.emplace(row, tag.address);
    }
  });
  set_member_address(row, address);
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
  std::vector<std::uint32_t> rows;
  if (const auto bucket = member_rows_.find(address_bucket(address));
      bucket != member_rows_.end()) {
    for (auto row = bucket->second.next(0); row && rows.size() < members_max;
         row = bucket->second.next(*row + 1)) {
      if (member_addresses_[*row] == address) rows.push_back(*row);
    }
  }
  for (auto at = instance_rows_.lower_bound({address, 0U});
       rows.size() < members_max && at != instance_rows_.end() && at->first == address; ++at)
    rows.push_back(at->second);
  for (const std::uint32_t row : rows) {
    MembersMirror::Walk walk(row);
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
