// HTTP request and response types, including streamed bodies. Independent of the HTTP library.
//
// Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/base/chunk_source.h"
#include "node/error.h"

namespace starling::agent {

// A client's request. All strings are untrusted.
struct HttpRequest {
  std::string method;  // HEAD is reported as GET
  std::string path;    // decoded, without the query string
  std::string name;    // the part that matches the uppercase placeholder in the route's path
  std::vector<std::pair<std::string, std::string>> arguments;  // decoded query parameters, in order
  std::string accept;                                          // the Accept header
  std::string last_event_id;                                   // the Last-Event-ID header
  std::string body;
  std::uint64_t cursor_base = 0;  // a page adds it to the row in `next`; see HttpForwarder

  // Returns the last query parameter with this key, or "".
  std::string_view argument(std::string_view key) const;
  // Returns a numeric query parameter, or `fallback` if it is absent, malformed or above `max`.
  std::uint64_t number(std::string_view key, std::uint64_t fallback, std::uint64_t max) const;
};

using HttpBody = ChunkSource;

inline constexpr std::string_view json_type = "application/json";
inline constexpr std::string_view plain_type = "text/plain; charset=utf-8";

struct HttpResponse {
  unsigned status = 200;
  std::string body;
  std::string_view type = json_type;  // must refer to static storage
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::unique_ptr<HttpBody> rest = nullptr;  // streamed after `body`
};

// {"error": "..."}
HttpResponse http_error(unsigned status, std::string_view text);
// An error with status 503 and a Retry-After header.
HttpResponse http_busy(std::string_view text);
// Chooses the status by the code of a failed operation.
HttpResponse http_error(const Error& error);

// Call exactly once, immediately or later. Safe to call after the client has disconnected.
using HttpDone = std::function<void(HttpResponse)>;
// `request` is valid until the handler returns.
using HttpHandler = std::function<void(const HttpRequest& request, HttpDone done)>;

}  // namespace starling::agent
