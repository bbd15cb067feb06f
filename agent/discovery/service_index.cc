#include "agent/discovery/service_index.h"

#include <set>

#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Returns the name of each Service that includes the instance.
std::set<std::string> index_names(const ServiceTag& instance) {
  std::set<std::string> names{instance.name};
  for (const std::string& tag : instance.tags) {
    if (is_valid_instance_id(tag)) names.insert(to_lower(tag) + "." + instance.name);
  }
  return names;
}

}  // namespace

ServiceIndex::ServiceIndex(MembersMirror& members, Options options)
    : members_(members), options_(std::move(options)) {
  for (RowSet::Row row = 0; row < members.rows(); ++row) update(row);
  subscription_ =
      members.changes().add([this](const MembersMirror::Change& change) { update(change.row); });
  if (options_.contact != nullptr)
    retention_ = options_.contact->changes().add([this](RowSet::Row row) { update(row); });
}

const ServiceIndex::Service* ServiceIndex::find(std::string_view name) const {
  const auto& index = name.contains('.') ? tagged_ : services_;
  const auto at = index.find(name);
  return at == index.end() ? nullptr : &at->second;
}

std::optional<MemberView> ServiceIndex::member_at(RowSet::Row row) const {
  std::optional<MemberView> found;
  MembersMirror::Walk walk(row);
  members_.visit_more(walk, 1, [&](const MemberView& member) { found = member; });
  return found;
}

std::vector<ServiceIndex::Instance> ServiceIndex::instances(const Service& service,
                                                            RowSet::Row row) const {
  std::vector<Instance> found;
  const auto member = member_at(row);
  if (!member) return found;
  for (const ServiceTag& tag : services_of(member->tags, options_.value_tags)) {
    if (tag.name != service.name && (tag.tags.empty() || !index_names(tag).contains(service.name)))
      continue;
    found.push_back({.member = *member, .tag = tag, .up = tag.up && service.up.contains(row)});
  }
  return found;
}

// Reindexes one row. The row of a reaped member is empty, so its services are removed.
void ServiceIndex::update(RowSet::Row row) {
  const auto member = member_at(row);
  replace(row, member ? offer_of(*member, row) : Offer());
}

ServiceIndex::Offer ServiceIndex::offer_of(const MemberView& member, RowSet::Row row) {
  Offer offer;
  if (member.status == MemberStatus::left || member.status == MemberStatus::none) return offer;
  const bool serving =
      member.status == MemberStatus::alive ||
      (member.status == MemberStatus::failed && options_.contact && options_.contact->retains(row));
  for (const ServiceTag& tag : services_of(member.tags, options_.value_tags)) {
    for (const std::string& name : index_names(tag)) {
      Service& service = (name == tag.name ? services_ : tagged_)[name];
      service.name = name;
      Counts& counts = offer[&service];
      ++counts.instances;
      if (tag.up && serving) ++counts.up;
    }
  }
  return offer;
}

void ServiceIndex::replace(RowSet::Row row, Offer offer) {
  if (row >= of_row_.size()) {
    if (offer.empty()) return;
    of_row_.resize(row + 1);
  }
  HeldOffer* const before = of_row_[row];
  if (before != nullptr ? before->first == offer : offer.empty()) return;
  HeldOffer* const now = offer.empty() ? nullptr : &*offers_.try_emplace(std::move(offer)).first;
  if (now != nullptr) {
    ++now->second;
    for (const auto& [service, counts] : now->first) {
      service->rows.insert(row);
      service->instances += counts.instances;
      service->instances_up += counts.up;
      counts.up > 0 ? service->up.insert(row) : service->up.erase(row);
    }
  }
  of_row_[row] = now;
  if (before == nullptr) return;
  for (const auto& [service, counts] : before->first) {
    service->instances -= counts.instances;
    service->instances_up -= counts.up;
    if (now != nullptr && now->first.contains(service)) continue;
    service->rows.erase(row);
    service->up.erase(row);
    auto& index = service->name.contains('.') ? tagged_ : services_;
    if (service->rows.empty()) index.erase(index.find(service->name));
  }
  if (--before->second == 0) offers_.erase(offers_.find(before->first));
}

}  // namespace starling::agent
