// Which path answers what: the table that every part behind the HTTP door hangs its handlers into.
//
// Filled at the start, read by the server and by GET /v1/; docs/reference/http-api.md has a line
// for each, and a test compares the two. Control thread only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/http/access.h"
#include "agent/http/exchange.h"

namespace starling::agent {

struct HttpRoute {
  std::string_view method;  // "GET" or "POST"
  // "/v1/members/NAME": a last part in capitals is the rest of a path, HttpRequest::name.
  std::string_view path;
  std::string_view sentence;  // what it answers, for GET /v1/ and the manual
  HttpRight right = HttpRight::reader;
  HttpHandler handler;
};

class HttpRoutes {
 public:
  void add(HttpRoute route) { routes_.push_back(std::move(route)); }
  const std::vector<HttpRoute>& all() const { return routes_; }

  struct Found {
    const HttpRoute* route = nullptr;
    std::string name;          // HttpRequest::name
    std::string_view allowed;  // no route, but the path has one with this method
  };
  Found find(std::string_view method, std::string_view path) const;

  // GET /v1/: all routes that are there by now and later.
  void add_index();

 private:
  std::vector<HttpRoute> routes_;
};

}  // namespace starling::agent
