// Test helper that calls a route and reads its response as the server would.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "agent/api/http/routes.h"
#include "agent/base/event_loop.h"

namespace starling::agent {

// A handler's response. Chunks are read until the body ends or has to wait.
struct RecordedResponse {
  unsigned status = 0;
  std::string type, body;
  std::size_t chunks = 0, largest_chunk = 0;
  bool ended = true;  // false while the body is waiting for more data
  std::unique_ptr<HttpBody> rest;

  void read_available() {
    while (rest) {
      std::string chunk;
      const HttpBody::Then then = rest->read(chunk);
      body += chunk;
      ++chunks;
      largest_chunk = std::max(largest_chunk, chunk.size());
      ended = then == HttpBody::Then::end;
      if (ended) rest.reset();
      if (then == HttpBody::Then::wait) return;
    }
  }
};

// Calls the route for a URL such as "/v1/members?limit=2&from=3". Does no percent-decoding. Runs
// `loop`, if it is set, until the handler responds.
inline RecordedResponse call_route(const HttpRoutes& routes, std::string_view url,
                                   HttpRequest request = {}, EventLoop* loop = nullptr) {
  const std::size_t query_start = url.find('?');
  const std::string_view path = url.substr(0, query_start);
  std::string_view rest = query_start == std::string_view::npos ? "" : url.substr(query_start + 1);
  while (!rest.empty()) {
    const std::string_view one = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(rest.size(), one.size() + 1));
    const std::size_t equals = one.find('=');
    request.arguments.emplace_back(one.substr(0, equals), one.substr(equals + 1));
  }
  const HttpRoutes::Found found =
      routes.find(request.method.empty() ? "GET" : request.method, path);
  RecordedResponse read;
  EXPECT_NE(found.route, nullptr) << url;
  if (found.route == nullptr) return read;
  request.name = found.name;
  found.route->handler(request, [&](HttpResponse response) {
    read.status = response.status;
    read.type = response.type;
    read.body = response.body;
    read.rest = std::move(response.rest);
  });
  const Instant until = EventLoop::now() + std::chrono::minutes(1);
  while (loop != nullptr && read.status == 0 && EventLoop::now() < until)
    loop->run_once(std::chrono::milliseconds(20));
  read.read_available();
  return read;
}

}  // namespace starling::agent
