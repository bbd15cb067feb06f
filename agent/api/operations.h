// The table of the agent's client operations: each RPC command and each HTTP route has one row.
//
// A row yields the authorization, the OpenAPI description and the reference page. For an operation
// with one request and one response, it also yields the RPC dispatch and the HTTP handler. Streams,
// member lists and pipelined events have a row, and their own handlers in RpcSession or HttpRoutes.
//
// To add an operation, define its request in host/requests.h and its form in rpc/messages.h, and
// add a method to Backend and a row to operation_table.cc. RpcClient::call() then accepts the
// request.
//
// The table is constant. Its functions run on the control thread.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "agent/api/access/privileges.h"
#include "node/error.h"
#include "wire/base/types.h"

namespace starling::agent {

class Backend;

inline constexpr std::size_t http_body_bytes_usual = 64 * 1024;

struct Operation {
  std::string_view rpc = {};   // the command, if any
  std::string_view http = {};  // "POST /v1/tags", if any; see HttpRoute::path
  Privilege privilege = Privilege::admin;
  std::string_view summary;
  std::string_view parameters = {};       // the accepted query parameters, separated by spaces
  std::string_view admin_parameter = {};  // one of them that requires Privilege::admin
  std::string_view content_type = "application/json";  // of a successful HTTP response
  bool raw_body = false;                               // see HttpRoute
  std::size_t body_bytes_max = http_body_bytes_usual;

  // These follow from the types of the request and the response.
  bool request_has_body = false, response_has_body = false;  // in RPC
  nlohmann::ordered_json (*request_schema)() = nullptr, (*response_schema)() = nullptr;
  // These are null for an operation with its own handlers. `done` is called once, unless serve_rpc
  // returns an error. It receives the encoded response.
  using Done = std::function<void(const Error& error, std::string_view body)>;
  Decoded<void> (*serve_rpc)(Backend& backend, Bytes body, const Done& done) = nullptr;
  void (*serve_http)(Backend& backend, std::string_view body, const Done& done) = nullptr;
};

std::span<const Operation> all_operations();
// Each returns nullptr for an unknown name.
const Operation* rpc_operation(std::string_view command);
const Operation* http_operation(std::string_view method_and_path);

// Returns an OpenAPI 3.0 document. Its extension `x-rpc` lists the RPC commands.
std::string openapi_description();

}  // namespace starling::agent
