#include "agent/api/http/exchange.h"

#include <algorithm>

#include "agent/base/member_names.h"
#include "node/member/base/go_text.h"
#include "wire/base/number.h"

namespace starling::agent {

std::string_view HttpRequest::argument(std::string_view key) const {
  const auto at = std::find_if(arguments.rbegin(), arguments.rend(),
                               [&](const auto& argument) { return argument.first == key; });
  return at == arguments.rend() ? std::string_view() : at->second;
}

std::uint64_t HttpRequest::number(std::string_view key, std::uint64_t fallback,
                                  std::uint64_t max) const {
  const auto value = number_from<std::uint64_t>(argument(key));
  return value && *value <= max ? *value : fallback;
}

HttpResponse http_error(unsigned status, std::string_view text) {
  return {.status = status, .body = "{\"error\": " + json_quote(text) + "}\n"};
}

HttpResponse http_error(const Error& error) {
  switch (error.code) {
    case ErrorCode::invalid:
    case ErrorCode::too_large:
      return http_error(400, error.text);
    case ErrorCode::denied:
      return http_error(403, error.text);
    case ErrorCode::not_found:
      return http_error(404, error.text);
    case ErrorCode::busy:
    case ErrorCode::not_ready:
    case ErrorCode::stopped:
      return http_busy(error.text);
    case ErrorCode::timeout:
      return http_error(504, error.text);
    case ErrorCode::full:
    case ErrorCode::not_saved:
      return http_error(507, error.text);
    case ErrorCode::ok:
    case ErrorCode::failed:
    case ErrorCode::unsupported:
      break;
  }
  return http_error(409, error.text);
}

HttpResponse http_busy(std::string_view text) {
  HttpResponse response = http_error(503, text);
  response.headers.emplace_back("Retry-After", "5");
  return response;
}

}  // namespace starling::agent
