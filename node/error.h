// Error: the result of an operation of a node. A plain value.
//
// Programs decide by the code, and people read the text. http_error() maps the codes to HTTP
// statuses, and capi::code_of() to C results. RPC sends Serf's text, and for some commands the
// code.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace starling {

// Append only: the values are part of the RPC protocol.
enum class ErrorCode : std::uint8_t {
  ok,
  failed,       // for a reason that has no code of its own
  invalid,      // the request is malformed
  too_large,    // a name, a payload or a set of tags exceeds its limit
  not_found,    // no such member, key or check
  denied,       // the policy of signed commands forbids it
  unsupported,  // the cluster's protocol lacks the operation
  full,         // a store has reached its limit
  busy,         // nothing has happened; retry
  not_ready,    // nothing has happened; retry when the node is ready
  stopped,      // nothing has happened; the node is leaving or has left
  timeout,      // the operation may still take effect
  not_saved,    // the change is in effect, but not yet on disk
};

struct Error {
  // An empty text means success, whatever the code.
  Error() = default;
  Error(ErrorCode its_code, std::string its_text)
      : code(its_text.empty() ? ErrorCode::ok : its_code), text(std::move(its_text)) {}
  Error(std::string its_text) : Error(ErrorCode::failed, std::move(its_text)) {}
  Error(const char* its_text) : Error(ErrorCode::failed, its_text) {}

  bool empty() const { return code == ErrorCode::ok; }
  // For receivers that only display the error. Pass an error on as an Error, to keep its code.
  operator const std::string&() const { return text; }

  ErrorCode code = ErrorCode::ok;
  std::string text;
};

}  // namespace starling
