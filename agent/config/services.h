// The services that this agent offers and their health checks: the option `services`.
//
// A service is "web:8080" or, in files, an object: {"name": "web", "port": 8080, "check": {"http":
// URL}}. docs/guides/service-discovery.md lists the fields. Checks can run commands, so only local
// files and flags can define them. A check may contain credentials, so errors never quote its
// values.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "core/base/time.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

struct HttpCheckOptions {
  std::string method = "GET";
  std::vector<std::string> headers = {};  // "Name: value"
  std::string body = {};
  bool disable_redirects = false;
  bool tls_skip_verify = false;
  std::string tls_server_name = {};
  std::string ca_file = {}, cert_file = {}, key_file = {};  // paths of PEM files
  friend bool operator==(const HttpCheckOptions&, const HttpCheckOptions&) = default;
};
struct CheckSpec {
  enum class Kind : std::uint8_t { http, tcp, script, ttl };
  Kind kind = Kind::http;
  std::string what;  // a URL, host:port, or a command
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(2);
  int rise = 2, fall = 3;  // consecutive successes (rise) or failures (fall) that change the state
  Duration ttl = {};       // how long a reported result is valid
  HttpCheckOptions http = {};
  friend bool operator==(const CheckSpec&, const CheckSpec&) = default;
};
struct ServiceSpec {
  std::string name;
  std::uint16_t port = 0;
  std::optional<CheckSpec> check;
  std::string id = {};     // empty: the name is the id
  IpAddress address = {};  // empty: the member's address

  const std::string& instance_id() const { return id.empty() ? name : id; }
  friend bool operator==(const ServiceSpec&, const ServiceSpec&) = default;
};
// The maximum number of services per agent.
inline constexpr std::size_t own_services_max = 64;

// Parses one service. The error is a message for the user.
std::expected<ServiceSpec, std::string> read_service(std::string_view text);
// Parses all services. Ids must be unique. Without an id, the first instance of a service has
// the id NAME, and later ones have NAME-PORT.
std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts);
// Returns the services of a validated configuration, or none if `texts` is invalid.
std::vector<ServiceSpec> valid_services(std::span<const std::string> texts);
// Returns the error of read_services(), or an error if a check's TLS file cannot be read.
std::optional<std::string> validate_services(std::span<const std::string> texts);

// The key of an instance's tag, such as "svc.web", and its value: "8080" or "8080 down REASON".
std::string service_key(const ServiceSpec& service);
std::string service_value(const ServiceSpec& service, bool up, std::string_view reason = {});
// Returns whether the tag is a service tag in the state "down", with or without a reason.
bool is_marked_down(std::string_view key, std::string_view value);
// Returns the local member's initial service tags. A service with a check starts as down.
Tags service_tags(std::span<const std::string> texts);

}  // namespace starling::agent
