#include "agent/api/http/routes.h"

#include <algorithm>
#include <optional>

#include "agent/api/operations.h"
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

void HttpRoutes::serve(std::string_view operation, HttpHandler handler) {
  const Operation* const row = http_operation(operation);
  CHECK(row != nullptr);
  std::vector<std::string> known = split(row->parameters, ' ');
  if (row->privilege == Privilege::read) known.emplace_back("scope");
  // An ignored parameter could widen a filter, disable deduplication or move a cursor unnoticed.
  const HttpHandler checked = [known, handler](const HttpRequest& request, const HttpDone& done) {
    for (const auto& [key, value] : request.arguments) {
      if (!key.empty() && std::ranges::count(known, key) == 0)
        return done(http_error(400, "unknown parameter " + go_quote(key)));
    }
    handler(request, done);
  };
  const std::size_t space = row->http.find(' ');
  add({.method = row->http.substr(0, space),
       .path = row->http.substr(space + 1),
       .description = row->summary,
       .privilege = row->privilege,
       .admin_parameter = row->admin_parameter,
       .raw_body = row->raw_body,
       .body_bytes_max = row->body_bytes_max,
       .handler = row->http.contains("/v1/") ? checked : handler});
}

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
  serve("GET /v1/", list);
}

}  // namespace starling::agent
