// Maps each service to the members that offer it, as rows of the MembersMirror.
//
// Updated from member changes, so a lookup never scans the members. Owned by Discovery; control
// thread only. Members with identical services share one record and cost eight bytes each.
//
// The index has no limit of its own: the member table and the size of a member's tags bound it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/base/member_names.h"
#include "agent/config/service_tag.h"
#include "agent/discovery/contact_monitor.h"
#include "agent/discovery/row_set.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class ServiceIndex {
 public:
  struct Options {
    std::vector<std::string> value_tags = {"role"};  // see services_of()
    ContactMonitor* contact = nullptr;               // if set, must outlive the index
  };
  struct Service {
    std::string name;  // NAME, or TAG.NAME for the instances that have a tag
    RowSet rows;       // members that offer the service and have not left
    RowSet up;         // the subset that is alive or retained, and has an instance that is up
    std::size_t instances = 0, instances_up = 0;
  };
  struct Instance {
    MemberView member;
    ServiceTag tag;
    bool up = false;
    Endpoint endpoint() const { return tag.endpoint(member.endpoint.address); }
  };

  // `members` must outlive the index.
  ServiceIndex(MembersMirror& members, Options options);
  ServiceIndex(const ServiceIndex&) = delete;
  ServiceIndex& operator=(const ServiceIndex&) = delete;

  // Looks up a lower-case Service::name. Returns nullptr if no member offers it. Valid until
  // members change.
  const Service* find(std::string_view name) const;
  const std::map<std::string, Service, std::less<>>& all() const { return services_; }
  // Returns the instances in a row of service.rows. Valid until members change.
  std::vector<Instance> instances(const Service& service, RowSet::Row row) const;

 private:
  struct Counts {
    std::uint32_t instances = 0, up = 0;
    friend auto operator<=>(const Counts&, const Counts&) = default;
  };
  // A member's services. Equal offers are interned and reference-counted.
  using Offer = std::map<Service*, Counts>;
  using HeldOffer = std::pair<const Offer, std::uint32_t>;

  std::optional<MemberView> member_at(RowSet::Row row) const;
  void update(RowSet::Row row);
  Offer offer_of(const MemberView& member, RowSet::Row row);
  void replace(RowSet::Row row, Offer offer);

  const MembersMirror& members_;
  const Options options_;
  std::map<std::string, Service, std::less<>> services_, tagged_;
  std::map<Offer, std::uint32_t> offers_;
  std::vector<HeldOffer*> of_row_;  // nullptr: the member offers no service
  CallbackHandle subscription_, retention_;
};

}  // namespace starling::agent
