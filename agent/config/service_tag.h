// Parses the services that a member advertises in its tags: `svc.web=8080`.
//
// The full form is `svc.NAME[.ID]=[ADDRESS:]PORT[,TAG]...[,@KEY=VALUE]...[ STATE]`, one tag per
// instance, with percent-encoding. Any state but "warning" marks the instance as unavailable: "8080
// draining" or "8080 down http 503". Certain other tags, usually `role`, name a service without a
// port in their value: `role=web`. Services need nothing but tags, so Serf members can advertise
// them too. Names and ids are in lower case. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/swim/service_state.h"
#include "wire/base/types.h"

namespace starling::agent {

struct ServiceTag {
  std::string name;
  std::uint16_t port = 0;              // 0: unspecified
  bool up = true;                      // see is_available_state()
  std::string id = {};                 // empty: the name is the id
  IpAddress address = {};              // empty: the member's address
  std::string state = {};              // the untrusted text after the port
  std::vector<std::string> tags = {};  // untrusted, like `meta`
  std::map<std::string, std::string> meta = {};

  const std::string& instance_id() const { return id.empty() ? name : id; }
  // Returns the instance's endpoint, given its member's address. IPv4 addresses have 4 bytes.
  Endpoint endpoint(const IpAddress& member_address) const;
  friend bool operator==(const ServiceTag&, const ServiceTag&) = default;
};

// Accepts up to 63 letters of either case, digits, '-' and '_'.
bool is_valid_service_name(std::string_view name);
// Also accepts '.', ':' and '/'.
bool is_valid_instance_id(std::string_view id);

// Return the key of an instance's tag, such as "svc.web", and its value without a state.
std::string service_key(const ServiceTag& instance);
std::string service_value(const ServiceTag& instance);

// Parses an IP address without brackets. Returns nullopt for a host name or a wildcard address.
std::optional<IpAddress> parse_service_address(std::string_view text);
// Parses "80", "10.0.0.1:80" or "[fd00::1]:80". The first form gives an empty address. The port may
// be 0.
std::optional<Endpoint> parse_service_endpoint(std::string_view text);

// Parses one tag. Returns nullopt if the key lacks the prefix or the tag is malformed.
std::optional<ServiceTag> service_of(std::string_view key, std::string_view value);

// Returns each instance of a member once. A value tag counts only if its service has no own tag.
// `encoded_tags` is as in MemberView. `value_tags` lists the tags whose values are service names.
std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags);

}  // namespace starling::agent
