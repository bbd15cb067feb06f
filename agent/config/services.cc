#include "agent/config/services.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/dns/addresses.h"
#include "agent/config/service_tag.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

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

FieldError read_switch(std::string_view field, const Json& value, bool& into) {
  if (!value.is_boolean()) return fmt::format("{} must be true or false", field);
  into = value.get<bool>();
  return "";
}

// Accepts the characters of HTTP methods, header names and host names.
bool is_http_word(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  });
}

FieldError read_http_word(std::string_view field, const Json& value, std::string& into) {
  if (read_text(field, value, into).empty() && is_http_word(into)) return "";
  return fmt::format("{} must be a string of letters, digits, '-', '_' and '.'", field);
}

FieldError read_check_headers(const Json& object, std::vector<std::string>& into) {
  constexpr const char* usage = R"(header must have the form {"Name": ["value"]})";
  if (!object.is_object()) return usage;
  for (const auto& [name, values] : object.items()) {
    if (!is_http_word(name) || !values.is_array()) return usage;
    for (const Json& value : values) {
      if (!value.is_string()) return usage;
      const auto text = value.get<std::string>();
      if (text.empty() || std::ranges::any_of(text, [](unsigned char c) { return c < ' '; })) {
        return fmt::format("header {} is empty or contains a control character", name);
      }
      into.push_back(name + ": " + text);
    }
  }
  return "";
}

// Converts an argument list to a shell command in which every argument is quoted.
FieldError read_check_arguments(const Json& list, std::string& command) {
  constexpr const char* usage = "args must be a list of strings";
  if (!list.is_array()) return usage;
  for (const Json& argument : list) {
    if (!argument.is_string()) return usage;
    command += command.empty() ? "'" : " '";
    for (const char c : argument.get<std::string>())
      command += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
    command += '\'';
  }
  return "";
}

FieldError read_http_check_field(const std::string& key, const Json& value,
                                 HttpCheckOptions& http) {
  if (key == "method") return read_http_word(key, value, http.method);
  if (key == "header") return read_check_headers(value, http.headers);
  if (key == "body") return read_text(key, value, http.body);
  if (key == "disable_redirects") return read_switch(key, value, http.disable_redirects);
  if (key == "tls_skip_verify") return read_switch(key, value, http.tls_skip_verify);
  if (key == "tls_server_name") return read_http_word(key, value, http.tls_server_name);
  if (key == "ca_file") return read_text(key, value, http.ca_file);
  if (key == "cert_file") return read_text(key, value, http.cert_file);
  if (key == "key_file") return read_text(key, value, http.key_file);
  return fmt::format("unsupported check field {}; remove it", go_quote(key));
}

FieldError read_check_field(const std::string& key, const Json& value, CheckSpec& check) {
  if (key == "http" || key == "tcp" || key == "script") return read_text(key, value, check.what);
  if (key == "args") return read_check_arguments(value, check.what);
  if (key == "ttl") return read_time(key, value, check.ttl);
  if (key == "interval") return read_time(key, value, check.interval);
  if (key == "timeout") return read_time(key, value, check.timeout);
  if (key == "rise" || key == "success_before_passing")
    return read_number(key, value, check_threshold_max, check.rise);
  if (key == "fall" || key == "failures_before_critical")
    return read_number(key, value, check_threshold_max, check.fall);
  if (key == "grpc") return "grpc checks are not supported; run grpc_health_probe with args";
  return read_http_check_field(key, value, check.http);
}

FieldError validate_probed_check(const CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  if (check.what.empty()) return "the check's address or command is empty";
  if (check.kind != Kind::http && check.http != HttpCheckOptions())
    return "HTTP and TLS options need an http check";
  if (check.kind == Kind::http && !check.what.starts_with("http://") &&
      !check.what.starts_with("https://")) {
    return "http must begin with http:// or https://";
  }
  if (check.http.cert_file.empty() != check.http.key_file.empty())
    return "cert_file and key_file must be set together";
  if (check.kind == Kind::tcp) {
    const auto endpoint = io::split_host_port(check.what);
    if (!endpoint || endpoint->host.empty() || io::parse_port(endpoint->port).value_or(0) == 0) {
      return "tcp must be host:port";
    }
  }
  return "";
}

FieldError read_check(const Json& value, CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  constexpr std::array<std::pair<const char*, Kind>, 5> kinds{{{"http", Kind::http},
                                                               {"tcp", Kind::tcp},
                                                               {"script", Kind::script},
                                                               {"args", Kind::script},
                                                               {"ttl", Kind::ttl}}};
  if (!value.is_object()) return "check must be an object";
  for (const auto& [key, field] : value.items()) {
    if (FieldError error = read_check_field(key, field, check); !error.empty()) return error;
  }
  int kinds_given = 0;
  for (const auto& [key, kind] : kinds) {
    if (!value.contains(key)) continue;
    ++kinds_given;
    check.kind = kind;
  }
  if (kinds_given != 1) return "a check needs exactly one of http, tcp, script, args and ttl";
  if (check.kind != Kind::ttl) return validate_probed_check(check);
  return value.size() == 1 ? "" : "a ttl check has no other fields";
}

FieldError read_service_field(const std::string& key, const Json& value, ServiceSpec& service) {
  if (key == "name") return read_text(key, value, service.name);
  if (key == "id") return read_text(key, value, service.id);
  if (key == "check") return read_check(value, service.check.emplace());
  if (key == "port") {
    int port = 0;
    FieldError error = read_number(key, value, 65'535, port);
    service.port = static_cast<std::uint16_t>(port);
    return error;
  }
  if (key == "address") {
    if (value.is_string())
      service.address = parse_service_address(value.get<std::string>()).value_or(IpAddress());
    return service.address.empty() ? "address must be a specific IPv4 or IPv6 address" : "";
  }
  if (key == "checks") return "checks is not supported; set one check, or combine them in a script";
  if (key == "tags" || key == "meta")
    return key + " is not supported; use member tags or another service name";
  return fmt::format("unsupported field {}; use name, id, address, port and check", go_quote(key));
}

// Reads all fields even after an error, so that the message can name the service.
FieldError read_object(const Json& object, ServiceSpec& service) {
  if (!object.is_object()) return "not JSON";
  FieldError first;
  for (const auto& [key, field] : object.items()) {
    FieldError error = read_service_field(key, field, service);
    if (first.empty()) first = std::move(error);
  }
  return first;
}

FieldError read_service_flag(std::string_view text, ServiceSpec& service) {
  service.name = text.substr(0, text.find(':'));
  if (service.name == text) return "";
  const auto endpoint = parse_service_endpoint(text.substr(service.name.size() + 1));
  if (!endpoint) return "use the form web:8080, web:10.0.0.1:8080 or web:[fd00::1]:8080";
  service.address = endpoint->address;
  service.port = endpoint->port;
  return "";
}

}  // namespace

std::expected<ServiceSpec, std::string> read_service(std::string_view text) {
  ServiceSpec service;
  FieldError error = text.starts_with('{') ? read_object(Json::parse(text, nullptr, false), service)
                                           : read_service_flag(text, service);
  if (error.empty() &&
      !(is_valid_service_name(service.name) && is_valid_service_name(service.instance_id()))) {
    error = "the name and the id must have 1 to 63 letters, digits, '-' and '_'";
  }
  if (error.empty() && service.port == 0) error = "a port is required, as in web:8080";
  if (!error.empty()) {
    const std::string id = service.instance_id().empty() ? "without a name" : service.instance_id();
    return std::unexpected(fmt::format("Invalid service {}: {}", printable(id), error));
  }
  service.name = to_lower(service.name);
  service.id = to_lower(service.id);
  return service;
}

std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts) {
  if (texts.size() > own_services_max) {
    return std::unexpected(fmt::format(
        "Too many services: the limit is {}; move services to a second agent on this host",
        own_services_max));
  }
  std::vector<ServiceSpec> services;
  const auto find = [&](const std::string& id) {
    return std::ranges::find(services, id, &ServiceSpec::instance_id);
  };
  for (const std::string& text : texts) {
    auto service = read_service(text);
    if (!service) return std::unexpected(service.error());
    const auto first = find(service->name);
    if (service->id.empty() && first != services.end() &&
        service_value(*first, true) != service_value(*service, true)) {
      const std::string id = fmt::format("{}-{}", service->name, service->port);
      if (is_valid_service_name(id)) service->id = id;
    }
    if (find(service->instance_id()) != services.end()) {
      return std::unexpected(fmt::format(
          "Duplicate service id {}: give each instance its own id in a configuration file",
          service->instance_id()));
    }
    services.push_back(std::move(*service));
  }
  return services;
}

std::vector<ServiceSpec> valid_services(std::span<const std::string> texts) {
  return read_services(texts).value_or(std::vector<ServiceSpec>());
}

std::optional<std::string> validate_services(std::span<const std::string> texts) {
  const auto services = read_services(texts);
  if (!services) return services.error();
  for (const ServiceSpec& service : *services) {
    if (!service.check) continue;
    const HttpCheckOptions& http = service.check->http;
    for (const std::string& path : {http.ca_file, http.cert_file, http.key_file}) {
      if (path.empty() || ::access(path.c_str(), R_OK) == 0) continue;
      return fmt::format("Invalid service {}: {} is missing or not readable", service.instance_id(),
                         printable(path));
    }
  }
  return std::nullopt;
}

std::string service_key(const ServiceSpec& service) {
  const std::string key = std::string(service_tag_prefix) + service.name;
  return service.instance_id() == service.name ? key : key + "." + service.id;
}

std::string service_value(const ServiceSpec& service, bool up, std::string_view reason) {
  const std::string endpoint = service.address.empty()
                                   ? std::to_string(service.port)
                                   : format_endpoint({service.address, service.port});
  return up ? endpoint : fmt::format("{} down{}{}", endpoint, reason.empty() ? "" : " ", reason);
}

bool is_marked_down(std::string_view key, std::string_view value) {
  const auto tag = service_of(key, value);
  return tag && (tag->state == "down" || tag->state.starts_with("down "));
}

Tags service_tags(std::span<const std::string> texts) {
  Tags tags;
  for (const ServiceSpec& service : valid_services(texts)) {
    tags[service_key(service)] = service_value(service, !service.check);
  }
  return tags;
}

}  // namespace starling::agent
