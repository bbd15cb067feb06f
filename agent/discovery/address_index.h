// AddressIndex: finds the members that use an IP address, for reverse DNS lookups.
//
// It follows member changes and holds the addresses of live and retained members and of their
// service instances, so a lookup never scans the members. Owned by DnsAnswers; control thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "agent/base/member_names.h"
#include "agent/discovery/contact_monitor.h"
#include "agent/discovery/row_set.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class AddressIndex {
 public:
  // Thousands of hosted members can share an address, so a lookup reads only this many.
  static constexpr std::size_t members_max = 8;

  // `members` and `contact`, which may be null, must outlive the index.
  AddressIndex(MembersMirror& members, ContactMonitor* contact);
  AddressIndex(const AddressIndex&) = delete;
  AddressIndex& operator=(const AddressIndex&) = delete;

  // Returns "NAME.node" for members at `address`, and "NAME.service" for instances that use it
  // instead of their member's address. An IPv4 address must have 4 bytes.
  std::set<std::string> names_at(const IpAddress& address) const;

 private:
  void update(std::uint32_t row);
  void set_member_address(std::uint32_t row, const IpAddress& address);

  const MembersMirror& members_;
  const ContactMonitor* const contact_;
  // By a short hash of the address. A tree node for each member would take 64 bytes.
  std::map<std::uint64_t, RowSet> member_rows_;
  std::set<std::pair<IpAddress, std::uint32_t>> instance_rows_;
  // The indexed addresses by row, because a change does not carry the previous ones.
  std::deque<IpAddress> member_addresses_;  // empty: not indexed
  std::multimap<std::uint32_t, IpAddress> instance_addresses_;
  CallbackHandle subscription_, retention_;
};

// Parses a lower-case name under in-addr.arpa or ip6.arpa. Returns nullopt for any other name, and
// an empty address if the name is not a complete address.
std::optional<IpAddress> parse_reverse_name(std::string_view name);

}  // namespace starling::agent
