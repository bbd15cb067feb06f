#include "agent/config/hosted_members.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/dns/addresses.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;

// Expands PREFIX:COUNT. Returns nullopt if `text` has another form.
std::optional<std::expected<std::vector<HostedSpec>, std::string>> expand_prefix_count(
    std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || text.contains('/')) return std::nullopt;
  const std::string_view prefix = text.substr(0, colon);
  const std::string_view digits = text.substr(colon + 1);
  if (digits.empty() || !std::ranges::all_of(digits, [](char c) { return c >= '0' && c <= '9'; })) {
    return std::nullopt;
  }
  if (prefix.empty()) return std::unexpected(go_quote(text) + " has no prefix before the colon");
  std::size_t count = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), count);
  if (read.ec != std::errc() || count < 1 || count > hosted_members_max) {
    return std::unexpected(
        fmt::format("the count in {} must be 1 to {}", go_quote(text), hosted_members_max));
  }
  const std::size_t width = std::max<std::size_t>(4, std::to_string(count).size());
  std::vector<HostedSpec> members;
  members.reserve(count);
  for (std::size_t i = 1; i <= count; ++i) {
    members.push_back({.name = fmt::format("{}-{:0{}}", prefix, i, width)});
  }
  return members;
}

// Reads one array element. The error names the invalid field.
class Element {
 public:
  explicit Element(const Json& value) : value_(value) {}

  std::expected<HostedSpec, std::string> read() {
    if (!value_.is_object()) return std::unexpected("expected an object, got " + type(value_));
    HostedSpec spec;
    std::string error;
    for (const auto& [key, field] : value_.items()) {
      if (key == "name") {
        error = text("name", field, spec.name);
      } else if (key == "tags") {
        error = tags(field, spec.tags);
      } else if (key == "advertise") {
        error = text("advertise", field, spec.advertise);
      } else if (key == "pid_file") {
        error = text("pid_file", field, spec.pid_file);
      } else {
        error = named(key, "unknown field");
      }
      if (!error.empty()) return std::unexpected(error);
    }
    if (spec.name.empty()) return std::unexpected(named("name", "missing or empty"));
    const Endpoint anything{IpAddress::v4(127, 0, 0, 1), 1};
    if (const auto endpoint = hosted_endpoint(spec.advertise, anything); !endpoint) {
      return std::unexpected(named("advertise", endpoint.error()));
    }
    return spec;
  }

 private:
  static std::string named(std::string_view field, std::string_view error) {
    return fmt::format("field {}: {}", go_quote(field), error);
  }
  static std::string type(const Json& value) { return value.type_name(); }
  static std::string text(std::string_view field, const Json& value, std::string& target) {
    if (!value.is_string()) return named(field, "expected a string, got " + type(value));
    target = value.get<std::string>();
    return "";
  }
  static std::string tags(const Json& value, Tags& target) {
    if (!value.is_object()) return named("tags", "expected an object, got " + type(value));
    for (const auto& [key, tag] : value.items()) {
      if (auto error = text("tags." + key, tag, target[key]); !error.empty()) return error;
    }
    return "";
  }
  const Json& value_;
};

}  // namespace

std::expected<Endpoint, std::string> hosted_endpoint(std::string_view advertise,
                                                     const Endpoint& own) {
  if (advertise.empty()) return own;
  const auto parts = io::split_with_default(advertise, own.port);
  if (!parts) return std::unexpected(parts.error());
  const auto address = io::parse_address(parts->host);
  if (!address) return std::unexpected(go_quote(parts->host) + " is not an IP address");
  const auto port = io::parse_port(parts->port);
  if (!port) return std::unexpected(port.error());
  if (*port == 0) return std::unexpected("port 0 cannot be advertised");
  return Endpoint{*address, *port};
}

std::expected<std::vector<HostedSpec>, std::string> read_hosted_members(const std::string& text) {
  if (auto members = expand_prefix_count(text)) return std::move(*members);
  const auto content = io::read_text_file(text);
  if (!content) return std::unexpected(content.error());
  const Json array = Json::parse(*content, nullptr, false);
  const auto wrong = [&](std::string_view why) {
    return std::unexpected(fmt::format("{}: {}", text, why));
  };
  if (array.is_discarded()) return wrong("not JSON");
  if (!array.is_array()) return wrong("expected an array of members");
  if (array.size() > hosted_members_max) {
    return wrong(fmt::format("more than {} members", hosted_members_max));
  }
  std::vector<HostedSpec> members;
  std::map<std::string, std::size_t, std::less<>> seen;  // maps a name to its element number
  std::size_t processes = 0;
  for (std::size_t i = 0; i < array.size(); ++i) {
    auto spec = Element(array[i]).read();
    if (!spec) return wrong(fmt::format("element {}, {}", i + 1, spec.error()));
    const auto [other, fresh] = seen.emplace(spec->name, i + 1);
    if (!fresh) {
      return wrong(fmt::format("element {}, field \"name\": {} is already used by element {}",
                               i + 1, go_quote(spec->name), other->second));
    }
    processes += spec->pid_file.empty() ? 0 : 1;
    if (processes > hosted_processes_max) {
      return wrong(
          fmt::format("element {}, field \"pid_file\": at most {} members can have a pid file",
                      i + 1, hosted_processes_max));
    }
    members.push_back(std::move(*spec));
  }
  return members;
}

}  // namespace starling::agent
