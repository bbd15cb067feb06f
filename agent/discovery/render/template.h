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
  friend auto operator<=>(const ServedInstance&, const ServedInstance&) = default;
};

// The template can use `service`, `count`, `stale` and `instances`. Each instance has `name`, `id`,
// `address`, `port`, `tags` (such as tags.svc_web or tags.zone) and `last`, which is true for the
// final instance. Returns an error if the template is invalid.
std::expected<std::string, std::string> render_template(
    const std::string& text, const std::string& service,
    const std::vector<ServedInstance>& instances, bool stale = false);

std::string sanitize_for_template(std::string_view text);

}  // namespace starling::agent
