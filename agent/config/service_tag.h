// Parses the services that a member advertises in its tags: `svc.web=8080`.
//
// The full form is `svc.NAME[.ID]=[ADDRESS:]PORT[ STATE]`, one tag per instance. Any state marks
// the instance as unavailable: "8080 draining" or "8080 down http 503". Certain other tags, usually
// `role`, name a service without a port in their value: `role=web`. Services need nothing but tags,
// so Serf members can advertise them too. Names and ids are lower-case DNS labels. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent {

inline constexpr std::string_view service_tag_prefix = "svc.";

struct ServiceTag {
  std::string name;
  std::uint16_t port = 0;  // 0: unspecified
  bool up = true;          // no word follows the port
  std::string id = {};     // empty: the name is the id
  IpAddress address = {};  // empty: the member's address
  std::string state = {};  // the untrusted text after the port

  const std::string& instance_id() const { return id.empty() ? name : id; }
  // Returns the instance's endpoint, given its member's address. IPv4 addresses have 4 bytes.
  Endpoint endpoint(const IpAddress& member_address) const;
  friend bool operator==(const ServiceTag&, const ServiceTag&) = default;
};

// Accepts up to 63 letters of either case, digits, '-' and '_'.
bool is_valid_service_name(std::string_view name);

// Parses an IP address without brackets. Returns nullopt for a host name or a wildcard address.
std::optional<IpAddress> parse_service_address(std::string_view text);
// Parses "80", "10.0.0.1:80" or "[fd00::1]:80". The first form gives an empty address.
std::optional<Endpoint> parse_service_endpoint(std::string_view text);

// Parses one tag. Returns nullopt if the key lacks the prefix or the tag is malformed.
std::optional<ServiceTag> service_of(std::string_view key, std::string_view value);

// Returns each instance of a member once. A value tag counts only if its service has no own tag.
// `encoded_tags` is as in MemberView. `value_tags` lists the tags whose values are service names.
std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags);

}  // namespace starling::agent
