#include "agent/config/services.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/dns/addresses.h"
#include "agent/members/service_tag.h"
#include "member/base/durations.h"
#include "member/base/go_text.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;
using FieldError = std::string;  // empty on success

constexpr int check_threshold_max = 100;
constexpr Duration shortest_interval = std::chrono::milliseconds(100);

FieldError read_text(std::string_view field, const Json& value, std::string& into) {
  if (!value.is_string()) return fmt::format("{} must be a string", field);
  into = value.get<std::string>();
  return "";
}

FieldError read_number(std::string_view field, const Json& value, int max_value, int& into) {
  if (!value.is_number_integer() || value < 1 || value > max_value) {
    return fmt::format("{} must be a number from 1 to {}", field, max_value);
  }
  into = value.get<int>();
  return "";
}

FieldError read_time(std::string_view field, const Json& value, Duration& into) {
  const auto time =
      value.is_string() ? parse_duration(value.get<std::string>()) : std::unexpected(std::string());
  if (!time || *time < shortest_interval) {
    return fmt::format("{} must be a duration such as 10s, at least {}", field,
                       format_duration(shortest_interval));
  }
  into = *time;
  return "";
}

FieldError read_check(const Json& value, CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  constexpr std::array<std::pair<std::string_view, Kind>, 3> kinds{
      {{"http", Kind::http}, {"tcp", Kind::tcp}, {"script", Kind::script}}};
  if (!value.is_object()) return "check must be an object";
  int kinds_given = 0;
  for (const auto& [key, field] : value.items()) {
    FieldError error;
    const auto kind = std::ranges::find(kinds, key, &std::pair<std::string_view, Kind>::first);
    if (kind != kinds.end()) {
      ++kinds_given;
      check.kind = kind->second;
      error = read_text(key, field, check.what);
    } else if (key == "interval") {
      error = read_time(key, field, check.interval);
    } else if (key == "timeout") {
      error = read_time(key, field, check.timeout);
    } else if (key == "rise") {
      error = read_number(key, field, check_threshold_max, check.rise);
    } else if (key == "fall") {
      error = read_number(key, field, check_threshold_max, check.fall);
    } else {
      error = fmt::format("unknown check field {}", go_quote(key));
    }
    if (!error.empty()) return error;
  }
  if (kinds_given != 1 || check.what.empty())
    return "a check needs exactly one of http, tcp and script";
  if (check.kind == Kind::http && !check.what.starts_with("http://") &&
      !check.what.starts_with("https://")) {
    return "http must begin with http:// or https://";
  }
  if (check.kind == Kind::tcp) {
    const auto endpoint = io::split_host_port(check.what);
    if (!endpoint || endpoint->host.empty() || io::parse_port(endpoint->port).value_or(0) == 0) {
      return "tcp must be host:port";
    }
  }
  return "";
}

FieldError read_object(const Json& object, ServiceSpec& service) {
  int port = 0;
  for (const auto& [key, field] : object.items()) {
    FieldError error;
    if (key == "name") {
      error = read_text(key, field, service.name);
    } else if (key == "port") {
      error = read_number(key, field, 65'535, port);
    } else if (key == "check") {
      error = read_check(field, service.check.emplace());
    } else {
      error = fmt::format("unknown field {}", go_quote(key));
    }
    if (!error.empty()) return error;
  }
  service.port = static_cast<std::uint16_t>(port);
  return "";
}

}  // namespace

std::expected<ServiceSpec, std::string> read_service(std::string_view text) {
  ServiceSpec service;
  FieldError error;
  if (text.starts_with('{')) {
    const Json object = Json::parse(text, nullptr, false);
    error = object.is_object() ? read_object(object, service) : "not JSON";
  } else {
    const std::size_t colon = std::min(text.rfind(':'), text.size());
    service.name = text.substr(0, colon);
    service.port = io::parse_port(text.substr(std::min(colon + 1, text.size()))).value_or(0);
  }
  if (error.empty() && !is_valid_service_name(service.name)) {
    error = "the name may contain only letters, digits, '-' and '_'";
  }
  if (error.empty() && service.port == 0) error = "a port is required, as in web:8080";
  if (!error.empty()) {
    return std::unexpected(fmt::format("Invalid service {}: {}", printable(text), error));
  }
  service.name = to_lower(service.name);
  return service;
}

std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts) {
  std::vector<ServiceSpec> services;
  for (const std::string& text : texts) {
    auto service = read_service(text);
    if (!service) return std::unexpected(service.error());
    if (std::ranges::find(services, service->name, &ServiceSpec::name) != services.end()) {
      return std::unexpected("Duplicate service name: " + service->name);
    }
    services.push_back(std::move(*service));
  }
  if (services.size() > own_services_max) {
    return std::unexpected(fmt::format("Too many services: the limit is {}", own_services_max));
  }
  return services;
}

std::string service_key(const ServiceSpec& service) {
  return std::string(service_tag_prefix) + service.name;
}

std::string service_value(const ServiceSpec& service, bool up) {
  return std::to_string(service.port) + (up ? "" : " down");
}

Tags service_tags(std::span<const std::string> texts) {
  Tags tags;
  for (const std::string& text : texts) {
    const auto service = read_service(text);
    if (service) tags[service_key(*service)] = service_value(*service, !service->check);
  }
  return tags;
}

}  // namespace starling::agent
