// The services that this agent offers and their health checks: the option `services`.
//
// A service is "web:8080" or, in files, an object in Consul's format: {"name": "web", "port": 8080,
// "check": {"http": URL}}. docs/guides/service-discovery.md lists the fields. Checks can run
// commands, so only local files and flags can define them. A check may contain credentials, so
// errors never quote its values.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "agent/config/service_tag.h"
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
// In the order of severity.
enum class CheckStatus : std::uint8_t { passing, warning, critical };
std::string_view to_text(CheckStatus status);
std::optional<CheckStatus> check_status_from(std::string_view text);

inline constexpr int check_threshold_max = 100;

struct CheckSpec {
  enum class Kind : std::uint8_t { http, tcp, script, ttl, process };
  Kind kind = Kind::http;
  std::string what;  // a URL, host:port, a shell command or a pid file
  std::vector<std::string> arguments =
      {};  // a program and its arguments, instead of a shell command
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
  // Consecutive results that change the status. A failures_before_warning of 0 skips the warning.
  int success_before_passing = 0, failures_before_warning = 0, failures_before_critical = 0;
  Duration ttl = {};  // how long a reported result is valid
  HttpCheckOptions http = {};
  CheckStatus initial = CheckStatus::critical;
  std::string id = {};          // in lower case; unique within the instance
  std::string service_id = {};  // as given, for a check outside a service
  friend bool operator==(const CheckSpec&, const CheckSpec&) = default;
};
// The state of the ServiceTag is unused.
struct ServiceSpec : ServiceTag {
  std::vector<CheckSpec> checks = {};  // a process check, if any, is the first
  friend bool operator==(const ServiceSpec&, const ServiceSpec&) = default;
};
// The maximum number of services per agent.
inline constexpr std::size_t own_services_max = 64;

// Parses one service. The error is a message for the user.
std::expected<ServiceSpec, std::string> read_service(std::string_view text);
// Parses all services. Ids must be unique. Without an id, the first instance of a service has
// the id NAME, and later ones have NAME-PORT. Each of `checks` joins the instance that it names, or
// else every instance.
std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts, std::span<const std::string> checks = {});
// Returns the error of read_services(), or an error if a check's TLS file cannot be read.
std::optional<std::string> validate_services(std::span<const std::string> texts,
                                             std::span<const std::string> checks = {});

// Returns the state for a tag: "", "warning REASON" or "down REASON".
std::string state_text(CheckStatus status, std::string_view reason = {});
// Returns the state before the first check result.
std::string initial_state(const ServiceSpec& service);

}  // namespace starling::agent
