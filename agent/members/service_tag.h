// Parses the services that a member advertises in its tags: `svc.web=8080`.
//
// A word after the port marks the instance as unavailable: "8080 down" or "8080 draining". Certain
// other tags, usually `role`, name a service without a port in their value: `role=web`. Services
// need nothing but tags, so Serf members can advertise them too. Names are lower-case DNS labels.
// Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::agent {

inline constexpr std::string_view service_tag_prefix = "svc.";

struct ServiceTag {
  std::string name;
  std::uint16_t port = 0;  // 0: unspecified
  bool up = true;          // no word follows the port
  friend bool operator==(const ServiceTag&, const ServiceTag&) = default;
};

// Accepts up to 63 letters of either case, digits, '-' and '_'.
bool is_valid_service_name(std::string_view name);

// Parses one tag. Returns nullopt if the key lacks the prefix or the tag is malformed.
std::optional<ServiceTag> service_of(std::string_view key, std::string_view value);

// Returns each service of a member once; an entry with a port takes precedence over one without.
// `encoded_tags` is as in MemberView. `value_tags` lists the tags whose values are service names.
std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags);

}  // namespace starling::agent
