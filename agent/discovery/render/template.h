// Renders the instances of a service with a mustache template.
//
//   {{#instances}}{{#port}}server {{address}}:{{port}};{{/port}}{{/instances}}
//
// Names and tags come from the network, so every character other than letters, digits, '.', '_' and
// '-' becomes '_'. Otherwise a tag could inject nginx directives. Pure functions.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

struct ServedInstance {
  std::string name;
  std::string address;     // "10.0.0.1", "[2001:db8::1]"
  std::uint16_t port = 0;  // 0: unspecified, and absent in templates
  Tags tags;
  std::string id = {};  // unique within the member
  std::vector<std::string> service_tags = {};
  Tags meta = {};
  friend auto operator<=>(const ServedInstance&, const ServedInstance&) = default;
};

// The instances of each service, by name.
using ServedServices = std::map<std::string, std::vector<ServedInstance>>;

// docs/guides/service-discovery.md lists the names that a template can use. Returns an error if the
// template is invalid or has any other name, even in a section that is not rendered.
std::expected<std::string, std::string> render_template(const std::string& text,
                                                        const ServedServices& services,
                                                        bool stale = false);

std::string sanitize_for_template(std::string_view text);

}  // namespace starling::agent
