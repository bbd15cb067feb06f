#include "agent/config/services.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/durations.h"
#include "agent/base/go_text.h"
#include "agent/dns/addresses.h"
#include "agent/members/service_tag.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;
using Problem = std::string;  // empty on success

constexpr int answers_alike_max = 100;
constexpr Duration shortest_interval = std::chrono::milliseconds(100);

Problem read_text(std::string_view field, const Json& value, std::string& into) {
  if (!value.is_string()) return fmt::format("{} must be a string", field);
  into = value.get<std::string>();
  return "";
}

Problem read_number(std::string_view field, const Json& value, int most, int& into) {
  if (!value.is_number_integer() || value < 1 || value > most) {
    return fmt::format("{} must be a number from 1 to {}", field, most);
  }
  into = value.get<int>();
  return "";
}

Problem read_time(std::string_view field, const Json& value, Duration& into) {
  const auto time =
      value.is_string() ? parse_duration(value.get<std::string>()) : std::unexpected(std::string());
  if (!time || *time < shortest_interval) {
    return fmt::format("{} must be a duration such as 10s, at least {}", field,
                       format_duration(shortest_interval));
  }
  into = *time;
  return "";
}

Problem read_check(const Json& value, CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  constexpr std::array<std::pair<std::string_view, Kind>, 3> kinds{
      {{"http", Kind::http}, {"tcp", Kind::tcp}, {"script", Kind::script}}};
  if (!value.is_object()) return "check must be an object";
  int ways = 0;
  for (const auto& [key, field] : value.items()) {
    Problem problem;
    const auto kind = std::ranges::find(kinds, key, &std::pair<std::string_view, Kind>::first);
    if (kind != kinds.end()) {
      ++ways;
      check.kind = kind->second;
      problem = read_text(key, field, check.what);
    } else if (key == "interval") {
      problem = read_time(key, field, check.interval);
    } else if (key == "timeout") {
      problem = read_time(key, field, check.timeout);
    } else if (key == "rise") {
      problem = read_number(key, field, answers_alike_max, check.rise);
    } else if (key == "fall") {
      problem = read_number(key, field, answers_alike_max, check.fall);
    } else {
      problem = fmt::format("unknown check field {}", go_quote(key));
    }
    if (!problem.empty()) return problem;
  }
  if (ways != 1 || check.what.empty()) return "a check needs exactly one of http, tcp and script";
  if (check.kind == Kind::http && !check.what.starts_with("http://") &&
      !check.what.starts_with("https://")) {
    return "http must begin with http:// or https://";
  }
  if (check.kind == Kind::tcp) {
    const auto place = split_host_port(check.what);
    if (!place || place->host.empty() || parse_port(place->port).value_or(0) == 0) {
      return "tcp must be host:port";
    }
  }
  return "";
}

Problem read_object(const Json& object, ServiceSpec& service) {
  int port = 0;
  for (const auto& [key, field] : object.items()) {
    Problem problem;
    if (key == "name") {
      problem = read_text(key, field, service.name);
    } else if (key == "port") {
      problem = read_number(key, field, 65'535, port);
    } else if (key == "check") {
      problem = read_check(field, service.check.emplace());
    } else {
      problem = fmt::format("unknown field {}", go_quote(key));
    }
    if (!problem.empty()) return problem;
  }
  service.port = static_cast<std::uint16_t>(port);
  return "";
}

}  // namespace

std::expected<ServiceSpec, std::string> read_service(std::string_view text) {
  ServiceSpec service;
  Problem problem;
  if (text.starts_with('{')) {
    const Json object = Json::parse(text, nullptr, false);
    problem = object.is_object() ? read_object(object, service) : "not JSON";
  } else {
    const std::size_t colon = std::min(text.rfind(':'), text.size());
    service.name = text.substr(0, colon);
    service.port = parse_port(text.substr(std::min(colon + 1, text.size()))).value_or(0);
  }
  if (problem.empty() && !can_name_service(service.name)) {
    problem = "the name may contain only letters, digits, '-' and '_'";
  }
  if (problem.empty() && service.port == 0) problem = "a port is required, as in web:8080";
  if (!problem.empty()) {
    return std::unexpected(fmt::format("Invalid service {}: {}", printable(text), problem));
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
