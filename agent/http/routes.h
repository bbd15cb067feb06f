// The routing table of the HTTP server. Each component registers its handlers here.
//
// The table is filled at startup and read by the server and by GET /v1/. A test checks that
// docs/reference/http-api.md has a matching row for each route. Control thread only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/http/access.h"
#include "agent/http/exchange.h"

namespace starling::agent {

struct HttpRoute {
  std::string_view method;  // "GET" or "POST"
  // A final uppercase segment, as in "/v1/members/NAME", captures the rest of the request's path
  // into HttpRequest::name.
  std::string_view path;
  std::string_view description;  // shown by GET /v1/ and in the documentation
  HttpPermission right = HttpPermission::reader;
  HttpHandler handler;
};

class HttpRoutes {
 public:
  void add(HttpRoute route) { routes_.push_back(std::move(route)); }
  const std::vector<HttpRoute>& all() const { return routes_; }

  struct Found {
    const HttpRoute* route = nullptr;
    std::string name;          // HttpRequest::name
    std::string_view allowed;  // if only the method did not match: the method that the path accepts
  };
  Found find(std::string_view method, std::string_view path) const;

  // Adds GET /v1/, which lists all routes, including those added later.
  void add_index();

 private:
  std::vector<HttpRoute> routes_;
};

}  // namespace starling::agent
