// The services that this agent offers and their health checks: the option `services`.
//
// A service is "web:8080" or, in files, an object: {"name": "web", "port": 8080, "check": {"http":
// URL}}. A check has one of "http", "tcp": "host:port" and "script": "command", and optionally
// "interval", "timeout", "rise" and "fall". Checks can run commands, so only local files and flags
// can define them. Pure functions.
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
#include "member/mirror/info.h"

namespace starling::agent {

struct CheckSpec {
  enum class Kind : std::uint8_t { http, tcp, script };
  Kind kind = Kind::http;
  std::string what;  // a URL, host:port, or a command
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(2);
  int rise = 2, fall = 3;  // consecutive successes (rise) or failures (fall) that change the state
  friend bool operator==(const CheckSpec&, const CheckSpec&) = default;
};
struct ServiceSpec {
  std::string name;
  std::uint16_t port = 0;
  std::optional<CheckSpec> check;
  friend bool operator==(const ServiceSpec&, const ServiceSpec&) = default;
};
// The maximum number of services per agent.
inline constexpr std::size_t own_services_max = 64;

// Parses one service. The error is a message for the user.
std::expected<ServiceSpec, std::string> read_service(std::string_view text);
// Parses all services. Their names must be unique.
std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts);

// The key of a service's tag, such as "svc.web", and its value: "8080" or "8080 down".
std::string service_key(const ServiceSpec& service);
std::string service_value(const ServiceSpec& service, bool up);
// Returns the local member's initial service tags. A service with a check starts as down. Skips
// invalid entries.
Tags service_tags(std::span<const std::string> texts);

}  // namespace starling::agent
