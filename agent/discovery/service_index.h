// Who offers which service: for each the rows of the member mirror that have it.
//
// Kept up by what happens to members, so that a look-up never walks them. Owned by Doors, control
// thread only. Bounds: services_max services, half of them without a port, and four entries for
// each member that there is room for; what is beyond them is left out and counted. Members that
// look alike cost eight bytes each.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/discovery/row_set.h"
#include "agent/members/mirror.h"
#include "agent/members/service_tag.h"

namespace starling::agent {

class ServiceIndex {
 public:
  static constexpr std::size_t services_max = 1024;
  static constexpr std::size_t entries_a_member = 4;

  struct Options {
    std::vector<std::string> value_tags = {"role"};  // see services_of()
    std::size_t members_max = 16'384;
  };
  struct Service {
    std::string name;
    RowSet rows;  // of all that offer it, but for those who have left
    RowSet up;    // of them who is alive and has not taken itself out
  };
  struct Instance {
    MemberView member;
    std::uint16_t port = 0;  // 0: nobody says
    bool up = false;
  };

  // `members` must outlive the index.
  ServiceIndex(MembersMirror& members, Options options);
  ServiceIndex(const ServiceIndex&) = delete;
  ServiceIndex& operator=(const ServiceIndex&) = delete;

  // By its name in lower case. nullptr: nobody offers it. Valid until members change.
  const Service* find(std::string_view name) const;
  const std::map<std::string, Service, std::less<>>& all() const { return services_; }
  // What a row of service.rows says; valid until members change.
  std::optional<Instance> instance(const Service& service, RowSet::Row row) const;
  // How often something was beyond the bounds.
  std::uint64_t left_out() const { return left_out_; }

 private:
  // What a member offers, and whether it is up. Equal ones are kept once, with how many have it.
  using Offer = std::vector<std::pair<Service*, bool>>;
  using HeldOffer = std::pair<const Offer, std::uint32_t>;

  std::optional<MemberView> member_at(RowSet::Row row) const;
  void look_at(RowSet::Row row);
  Offer offer_of(const MemberView& member, std::size_t entries_before);
  void replace(RowSet::Row row, Offer offer);

  const MembersMirror& members_;
  const Options options_;
  std::map<std::string, Service, std::less<>> services_;
  std::map<Offer, std::uint32_t> offers_;
  std::vector<HeldOffer*> of_row_;  // nullptr: nothing
  std::size_t entries_ = 0;
  std::uint64_t left_out_ = 0;
  CallbackHandle seat_;
};

}  // namespace starling::agent
