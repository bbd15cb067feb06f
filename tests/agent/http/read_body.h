// Test helper that calls a route and reads its response as the server would.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "agent/http/routes.h"

namespace starling::agent {

// A handler's immediate response. Chunks are read until the body ends or has to wait.
struct ReadAnswer {
  unsigned status = 0;
  std::string type, body;
  std::size_t pieces = 0, largest_piece = 0;
  bool ended = true;  // false while the body is waiting for more data
  std::unique_ptr<HttpBody> rest;

  void read_on() {
    while (rest) {
      std::string piece;
      const HttpBody::Then then = rest->read(piece);
      body += piece;
      ++pieces;
      largest_piece = std::max(largest_piece, piece.size());
      ended = then == HttpBody::Then::end;
      if (ended) rest.reset();
      if (then == HttpBody::Then::wait) return;
    }
  }
};

// Calls the route for a URL such as "/v1/members?limit=2&from=3". Does no percent-decoding.
inline ReadAnswer ask_route(const HttpRoutes& routes, std::string_view url,
                            HttpRequest request = {}) {
  const std::size_t mark = url.find('?');
  const std::string_view path = url.substr(0, mark);
  std::string_view rest = mark == std::string_view::npos ? "" : url.substr(mark + 1);
  while (!rest.empty()) {
    const std::string_view one = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(rest.size(), one.size() + 1));
    const std::size_t equals = one.find('=');
    request.arguments.emplace_back(one.substr(0, equals), one.substr(equals + 1));
  }
  const HttpRoutes::Found found =
      routes.find(request.method.empty() ? "GET" : request.method, path);
  ReadAnswer read;
  EXPECT_NE(found.route, nullptr) << url;
  if (found.route == nullptr) return read;
  request.name = found.name;
  found.route->handler(request, [&](HttpAnswer answer) {
    read.status = answer.status;
    read.type = answer.type;
    read.body = answer.body;
    read.rest = std::move(answer.rest);
  });
  read.read_on();
  return read;
}

}  // namespace starling::agent
