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

constexpr std::array<std::string_view, 3> check_status_names{"passing", "warning", "critical"};
constexpr Duration longest_interval = std::chrono::hours(24 * 365);
constexpr Duration shortest_interval = std::chrono::milliseconds(100);

FieldError read_text(std::string_view field, const Json& value, std::string& into) {
  if (!value.is_string()) return fmt::format("{} must be a string", field);
  into = value.get<std::string>();
  return "";
}

FieldError read_number(std::string_view field, const Json& value, int max_value, int& into) {
  if (!value.is_number_integer() || value < 0 || value > max_value) {
    return fmt::format("{} must be a number from 0 to {}", field, max_value);
  }
  into = value.get<int>();
  return "";
}

FieldError read_time(std::string_view field, const Json& value, Duration& into) {
  const auto time =
      value.is_string() ? parse_duration(value.get<std::string>()) : std::unexpected(std::string());
  if (!time || *time < shortest_interval || *time > longest_interval) {
    return fmt::format("{} must be a duration such as 10s, from {} to a year", field,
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

FieldError read_texts(std::string_view field, const Json& list, std::vector<std::string>& into) {
  const std::string usage = fmt::format("{} must be a list of strings", field);
  if (!list.is_array()) return usage;
  for (const Json& item : list) {
    if (!read_text(field, item, into.emplace_back()).empty()) return usage;
  }
  return "";
}

// Returns the fields of an object that are not null. Consul's files and its HTTP API spell them
// differently, so each key is converted: "TLSSkipVerify" to "tls_skip_verify".
Json in_snake_case(const Json& object) {
  Json fields = Json::object();
  for (const auto& [key, value] : object.items()) {
    const auto lower_at = [&key](std::size_t i) { return key[i] >= 'a' && key[i] <= 'z'; };
    std::string name;
    for (std::size_t i = 0; i < key.size(); ++i) {
      const bool capital = i > 0 && key[i] >= 'A' && key[i] <= 'Z' && key[i - 1] != '_';
      if (capital && (lower_at(i - 1) || lower_at(i + 1))) name += '_';
      name += key[i];
    }
    if (!value.is_null()) fields[to_lower(name)] = value;
  }
  return fields;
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
  if (key == "args") return read_texts(key, value, check.arguments);
  if (key == "ttl") return read_time(key, value, check.ttl);
  if (key == "interval") return read_time(key, value, check.interval);
  if (key == "timeout") return read_time(key, value, check.timeout);
  if (key == "success_before_passing")
    return read_number(key, value, check_threshold_max, check.success_before_passing);
  if (key == "failures_before_warning")
    return read_number(key, value, check_threshold_max, check.failures_before_warning);
  if (key == "failures_before_critical")
    return read_number(key, value, check_threshold_max, check.failures_before_critical);
  if (key == "id" || key == "check_id") return read_text(key, value, check.id);
  if (key == "service_id" || key == "serviceid") return read_text(key, value, check.service_id);
  if (std::string unused; key == "name" || key == "notes") return read_text(key, value, unused);
  if (key == "status") {
    const auto status = check_status_from(value.is_string() ? value.get<std::string>() : "");
    check.initial = status.value_or(check.initial);
    return status ? "" : "status must be passing, warning or critical";
  }
  if (key == "grpc") return "grpc checks are not supported; run grpc_health_probe with args";
  return read_http_check_field(key, value, check.http);
}

FieldError validate_probed_check(const CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  if (check.failures_before_warning > check.failures_before_critical)
    return "failures_before_warning must not exceed failures_before_critical";
  if (check.what.empty() && check.arguments.empty())
    return "the check's address or command is empty";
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

FieldError read_check(const Json& object, CheckSpec& check) {
  using Kind = CheckSpec::Kind;
  constexpr std::array<std::pair<const char*, Kind>, 5> kinds{{{"http", Kind::http},
                                                               {"tcp", Kind::tcp},
                                                               {"script", Kind::script},
                                                               {"args", Kind::script},
                                                               {"ttl", Kind::ttl}}};
  if (!object.is_object()) return "check must be an object";
  const Json value = in_snake_case(object);
  if (value.contains("script") || value.contains("args")) check.timeout = std::chrono::seconds(30);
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
  // As in Consul, a TCP address without a host is local.
  if (check.kind == Kind::tcp && check.what.starts_with(':')) check.what = "localhost" + check.what;
  check.id = to_lower(check.id);
  if (check.kind != Kind::ttl) return validate_probed_check(check);
  for (const auto& [key, field] : value.items()) {
    constexpr std::array allowed{"ttl",   "id",     "check_id",  "service_id", "name",
                                 "notes", "status", "serviceid", "timeout"};
    if (std::ranges::count(allowed, key) == 0) return "a ttl check has no field " + key;
  }
  return "";
}

FieldError read_checks(const Json& list, ServiceSpec& service) {
  if (!list.is_array()) return "checks must be a list of objects";
  for (const Json& object : list) {
    if (FieldError error = read_check(object, service.checks.emplace_back()); !error.empty())
      return error;
  }
  return "";
}

FieldError read_service_meta(const Json& object, ServiceSpec& service) {
  constexpr const char* usage =
      "meta must map keys of letters, digits, '-', '_' and '.' to strings";
  if (!object.is_object()) return usage;
  for (const auto& [key, value] : object.items()) {
    if (!is_http_word(key) || !read_text(key, value, service.meta[key]).empty()) return usage;
  }
  return "";
}

FieldError read_service_field(const std::string& key, const Json& value, ServiceSpec& service) {
  if (key == "name") return read_text(key, value, service.name);
  if (key == "id") return read_text(key, value, service.id);
  if (key == "check") return read_check(value, service.checks.emplace_back());
  if (key == "checks") return read_checks(value, service);
  if (key == "tags") return read_texts(key, value, service.tags);
  if (key == "meta") return read_service_meta(value, service);
  if (key == "pid_file") {
    service.checks.insert(service.checks.begin(),
                          {.kind = CheckSpec::Kind::process, .id = "pid_file"});
    return value == "" ? "pid_file is empty" : read_text(key, value, service.checks[0].what);
  }
  // Consul's defaults.
  if (((key == "address" || key == "token" || key == "kind") && value == "") ||
      (key == "enable_tag_override" && value == false) ||
      (key == "weights" && in_snake_case(value) == Json{{"passing", 1}, {"warning", 1}}))
    return "";
  if (key == "port") {
    int port = 0;
    FieldError error = read_number(key, value, 65'535, port);
    service.port = static_cast<std::uint16_t>(port);
    return error;
  }
  if (key == "address") {
    if (value.is_string())
      service.address = parse_service_address(value.get<std::string>()).value_or(IpAddress());
    return service.address.empty()
               ? "address must be a specific IPv4 or IPv6 address; omit it for the member's own"
               : "";
  }
  return fmt::format("unsupported field {}; remove it", go_quote(key));
}

// Reads all fields even after an error, so that the message can name the service.
FieldError read_object(const Json& object, ServiceSpec& service) {
  if (!object.is_object()) return "not JSON";
  FieldError first;
  const Json fields = in_snake_case(object);
  for (const auto& [key, field] : fields.items()) {
    FieldError error = read_service_field(key, field, service);
    if (first.empty()) first = std::move(error);
  }
  return first;
}

FieldError read_service_flag(std::string_view text, ServiceSpec& service) {
  service.name = text.substr(0, text.find(':'));
  if (service.name == text) return "a port is required, as in web:8080";
  const auto endpoint = parse_service_endpoint(text.substr(service.name.size() + 1));
  if (!endpoint || endpoint->port == 0)
    return "use the form web:8080, web:10.0.0.1:8080 or web:[fd00::1]:8080";
  service.address = endpoint->address;
  service.port = endpoint->port;
  return "";
}

// Gives the checks of a definition Consul's default ids.
void name_checks(ServiceSpec& service) {
  const auto count = std::ranges::count_if(service.checks, [](const CheckSpec& check) {
    return check.kind != CheckSpec::Kind::process;
  });
  for (int number = 0; CheckSpec & check : service.checks) {
    if (check.kind != CheckSpec::Kind::process) ++number;
    if (check.id.empty())
      check.id = "service:" + service.instance_id() + (count > 1 ? fmt::format(":{}", number) : "");
  }
}

FieldError add_separate_check(const Json& object, std::span<ServiceSpec> services) {
  CheckSpec check;
  if (FieldError error = read_check(object, check); !error.empty()) return error;
  if (check.id.empty()) check.id = to_lower(in_snake_case(object).value("name", ""));
  if (check.id.empty()) return "a check outside a service needs an id or a name";
  bool used = check.service_id.empty();
  for (ServiceSpec& service : services) {
    if (!check.service_id.empty() && to_lower(check.service_id) != service.instance_id()) continue;
    service.checks.push_back(check);
    used = true;
  }
  return used ? "" : printable(check.id) + " applies to no service of this agent; see service_id";
}

}  // namespace

std::expected<ServiceSpec, std::string> read_service(std::string_view text) {
  ServiceSpec service;
  FieldError error = text.starts_with('{') ? read_object(Json::parse(text, nullptr, false), service)
                                           : read_service_flag(text, service);
  if (error.empty() &&
      !(is_valid_service_name(service.name) && is_valid_instance_id(service.instance_id()))) {
    error =
        "the name and the id must have 1 to 63 letters, digits, '-' and '_'; an id may also have "
        "'.', ':' and '/'";
  }
  if (!error.empty()) {
    const std::string id = service.instance_id().empty() ? "without a name" : service.instance_id();
    return std::unexpected(fmt::format("Invalid service {}: {}", printable(id), error));
  }
  service.name = to_lower(service.name);
  service.id = to_lower(service.id);
  return service;
}

std::expected<std::vector<ServiceSpec>, std::string> read_services(
    std::span<const std::string> texts, std::span<const std::string> checks) {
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
        service_value(*first) != service_value(*service)) {
      const std::string id = fmt::format("{}-{}", service->name, service->port);
      if (is_valid_service_name(id)) service->id = id;
    }
    if (find(service->instance_id()) != services.end()) {
      return std::unexpected(fmt::format(
          "Duplicate service id {}: give each instance its own id in a configuration file",
          service->instance_id()));
    }
    name_checks(services.emplace_back(std::move(*service)));
  }
  for (const std::string& text : checks) {
    const FieldError error = add_separate_check(Json::parse(text, nullptr, false), services);
    if (!error.empty()) return std::unexpected("Invalid check: " + error);
  }
  return services;
}

std::optional<std::string> validate_services(std::span<const std::string> texts,
                                             std::span<const std::string> checks) {
  const auto services = read_services(texts, checks);
  if (!services) return services.error();
  for (const ServiceSpec& service : *services) {
    const std::string invalid = "Invalid service " + service.instance_id() + ": ";
    for (const CheckSpec& check : service.checks) {
      if (std::ranges::count(service.checks, check.id, &CheckSpec::id) > 1)
        return invalid + "two checks have the id " + printable(check.id);
      for (const std::string& path :
           {check.http.ca_file, check.http.cert_file, check.http.key_file}) {
        if (!path.empty() && ::access(path.c_str(), R_OK) != 0)
          return invalid + printable(path) + " is missing or not readable";
      }
    }
  }
  return std::nullopt;
}

std::string_view to_text(CheckStatus status) {
  return check_status_names[std::to_underlying(status)];
}

std::optional<CheckStatus> check_status_from(std::string_view text) {
  const auto found = std::ranges::find(check_status_names, text);
  if (found == check_status_names.end()) return std::nullopt;
  return static_cast<CheckStatus>(found - check_status_names.begin());
}

std::string state_text(CheckStatus status, std::string_view reason) {
  if (status == CheckStatus::passing) return "";
  return fmt::format("{}{}{}", status == CheckStatus::warning ? "warning" : "down",
                     reason.empty() ? "" : " ", reason);
}

std::string initial_state(const ServiceSpec& service) {
  CheckStatus worst = CheckStatus::passing;
  for (const CheckSpec& check : service.checks) worst = std::max(worst, check.initial);
  return state_text(worst);
}

}  // namespace starling::agent
