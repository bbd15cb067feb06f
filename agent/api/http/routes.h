// The routing table of the HTTP server. Each component registers its handlers here.
//
// The table is filled at startup and read by the server and by GET /v1/. Control thread only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/api/http/access.h"
#include "agent/api/http/exchange.h"
#include "agent/api/operations.h"

namespace starling::agent {

struct HttpRoute {
  std::string_view method;  // "GET", "POST", "PUT" or "DELETE"
  // A final uppercase segment, as in "/v1/members/NAME", captures the rest of the request's path
  // into HttpRequest::name.
  std::string_view path;
  std::string_view description;  // shown by GET /v1/
  Privilege privilege = Privilege::admin;
  std::string_view admin_parameter = {};  // a query parameter that requires more
  // Accepts a body of any content type. Otherwise a POST must be JSON. Only for an `admin` route,
  // because another site can make a browser send a form, but not an Authorization header.
  bool raw_body = false;
  // A body above http_body_bytes_usual needs the token.
  std::size_t body_bytes_max = http_body_bytes_usual;
  HttpHandler handler;
};

class HttpRoutes {
 public:
  // Adds the route of a row of agent/api/operation_table.cc, such as "GET /v1/members". Under /v1/,
  // a request with an undeclared query parameter gets status 400, except for `scope` on a read.
  void serve(std::string_view operation, HttpHandler handler);
  void add(HttpRoute route);
  const std::vector<HttpRoute>& all() const { return routes_; }
  std::vector<HttpRoute>& all() { return routes_; }

  struct Found {
    const HttpRoute* route = nullptr;
    std::string name;     // HttpRequest::name
    std::string allowed;  // if only the method did not match: the methods that the path accepts
  };
  Found find(std::string_view method, std::string_view path) const;

  // Adds GET /v1/, which lists all routes, including those added later.
  void add_index();

 private:
  std::vector<HttpRoute> routes_;
};

}  // namespace starling::agent
