#include "agent/discovery/service_index.h"

#include <algorithm>

namespace starling::agent {

ServiceIndex::ServiceIndex(MembersMirror& members, Options options)
    : members_(members), options_(std::move(options)) {
  for (RowSet::Row row = 0; row < members.rows(); ++row) update(row);
  subscription_ =
      members.changes().add([this](const MembersMirror::Change& change) { update(change.row); });
  if (options_.contact != nullptr)
    retention_ = options_.contact->changes().add([this](RowSet::Row row) { update(row); });
}

const ServiceIndex::Service* ServiceIndex::find(std::string_view name) const {
  const auto at = services_.find(name);
  return at == services_.end() ? nullptr : &at->second;
}

std::optional<MemberView> ServiceIndex::member_at(RowSet::Row row) const {
  std::optional<MemberView> found;
  MembersMirror::Walk walk(row);
  members_.visit_more(walk, 1, [&](const MemberView& member) { found = member; });
  return found;
}

std::optional<ServiceIndex::Instance> ServiceIndex::instance(const Service& service,
                                                             RowSet::Row row) const {
  const auto member = member_at(row);
  if (!member) return std::nullopt;
  for (const ServiceTag& tag : services_of(member->tags, options_.value_tags)) {
    if (tag.name == service.name) {
      return Instance{.member = *member, .port = tag.port, .up = service.up.contains(row)};
    }
  }
  return std::nullopt;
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
    Service& service = services_[tag.name];
    service.name = tag.name;
    offer.emplace_back(&service, tag.up && serving);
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
    for (const auto& [service, up] : now->first) {
      service->rows.insert(row);
      up ? service->up.insert(row) : service->up.erase(row);
    }
  }
  of_row_[row] = now;
  if (before == nullptr) return;
  for (const auto& [service, up] : before->first) {
    const auto same = [service](const auto& entry) { return entry.first == service; };
    if (now != nullptr && std::ranges::any_of(now->first, same)) continue;
    service->rows.erase(row);
    service->up.erase(row);
    if (service->rows.empty()) services_.erase(services_.find(service->name));
  }
  if (--before->second == 0) offers_.erase(offers_.find(before->first));
}

}  // namespace starling::agent
