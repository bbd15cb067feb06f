#include "agent/api/http/routes.h"

#include <algorithm>
#include <optional>

#include "agent/base/member_names.h"
#include "node/member/base/go_text.h"
#include "wire/base/check.h"

namespace starling::agent {
namespace {

// Returns the part of `path` that matches the pattern's uppercase placeholder ("" if the pattern
// has none), or nullopt if the path does not match.
std::optional<std::string_view> match_path(std::string_view pattern, std::string_view path) {
  const std::size_t slash = pattern.rfind('/');
  const std::string_view last = pattern.substr(slash + 1);
  const bool any = !last.empty() &&
                   std::ranges::all_of(last, [](char each) { return each >= 'A' && each <= 'Z'; });
  if (!any) return path == pattern ? std::optional(std::string_view()) : std::nullopt;
  const std::string_view start = pattern.substr(0, slash + 1);
  if (!path.starts_with(start) || path.size() == start.size()) return std::nullopt;
  return path.substr(start.size());
}

}  // namespace

void HttpRoutes::add(HttpRoute route) {
  CHECK(!route.raw_body || route.privilege == Privilege::admin);
  routes_.push_back(std::move(route));
}

HttpRoutes::Found HttpRoutes::find(std::string_view method, std::string_view path) const {
  Found found;
  for (const HttpRoute& route : routes_) {
    const auto name = match_path(route.path, path);
    if (!name) continue;
    if (route.method == method) return {.route = &route, .name = std::string(*name), .allowed = {}};
    found.allowed.append(found.allowed.empty() ? "" : ", ").append(route.method);
  }
  return found;
}

void HttpRoutes::add_index() {
  const auto list = [this](const HttpRequest&, const HttpDone& done) {
    std::string body = "{\"paths\": [";
    for (const HttpRoute& route : routes_) {
      body += &route == routes_.data() ? "\n" : ",\n";
      body += "  {\"method\": " + json_quote(route.method) +
              ", \"path\": " + json_quote(route.path) +
              ", \"description\": " + json_quote(route.description) +
              ", \"token\": " + (route.privilege == Privilege::admin ? "true" : "false") + "}";
    }
    done({.body = body + "\n]}\n"});
  };
  add({.method = "GET", .path = "/v1/", .description = "Lists these routes.", .handler = list});
}

}  // namespace starling::agent
