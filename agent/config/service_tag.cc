#include "agent/config/service_tag.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>

#include "agent/base/dns/addresses.h"
#include "agent/base/member_names.h"
#include "core/base/endpoint.h"
#include "node/member/base/go_text.h"
#include "wire/base/number.h"
#include "wire/msgpack.h"

namespace starling::agent {
namespace {

std::string percent_encoded(std::string_view text) {
  std::string out;
  for (const unsigned char c : text) {
    const bool special = c <= ' ' || c == ',' || c == '@' || c == '%';
    out += special ? fmt::format("%{:02x}", c) : std::string(1, static_cast<char>(c));
  }
  return out;
}

std::string percent_decoded(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    std::uint8_t code = 0;
    const bool escape =
        text.size() >= 3 && text[0] == '%' &&
        std::from_chars(text.data() + 1, text.data() + 3, code, 16).ptr == text.data() + 3;
    out += escape ? static_cast<char>(code) : text[0];
    text.remove_prefix(escape ? 3 : 1);
  }
  return out;
}

}  // namespace

bool is_valid_service_name(std::string_view name) {
  constexpr std::size_t bytes_max = 63;
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_';
  };
  return !name.empty() && name.size() <= bytes_max && std::ranges::all_of(name, fits);
}

bool is_valid_instance_id(std::string_view id) {
  std::string name(id);
  std::ranges::replace_if(
      name, [](char c) { return c == '.' || c == ':' || c == '/'; }, '-');
  return is_valid_service_name(name);
}

std::string service_key(const ServiceTag& instance) {
  const std::string key = std::string(service_tag_prefix) + instance.name;
  return instance.instance_id() == instance.name ? key : key + "." + instance.id;
}

std::string service_value(const ServiceTag& instance) {
  std::string value = instance.address.empty() ? std::to_string(instance.port)
                                               : format_endpoint({instance.address, instance.port});
  for (const std::string& tag : instance.tags) value += ',' + percent_encoded(tag);
  for (const auto& [key, text] : instance.meta) value += ",@" + key + "=" + percent_encoded(text);
  return value;
}

Endpoint ServiceTag::endpoint(const IpAddress& member_address) const {
  return {address.empty() ? unmapped(member_address) : address, port};
}

std::optional<IpAddress> parse_service_address(std::string_view text) {
  std::array<std::byte, 16> raw{};
  const bool v6 = text.contains(':');
  if (text.contains('\0') ||
      ::inet_pton(v6 ? AF_INET6 : AF_INET, std::string(text).c_str(), raw.data()) != 1)
    return std::nullopt;
  const IpAddress address = unmapped(IpAddress(Bytes(raw).first(v6 ? 16 : 4)));
  const auto is_zero = [](std::byte octet) { return octet == std::byte{}; };
  if (std::ranges::all_of(address.bytes(), is_zero)) return std::nullopt;
  return address;
}

std::optional<Endpoint> parse_service_endpoint(std::string_view text) {
  Endpoint endpoint;
  if (const std::size_t colon = text.rfind(':'); colon != std::string_view::npos) {
    const std::string_view host = text.substr(0, colon);
    const bool bracketed = host.starts_with('[') && host.ends_with(']');
    const auto address = parse_service_address(bracketed ? host.substr(1, host.size() - 2) : host);
    if (!address || bracketed != host.contains(':')) return std::nullopt;
    endpoint.address = *address;
    text.remove_prefix(colon + 1);
  }
  const auto port = number_from<std::uint16_t>(text);
  if (!port) return std::nullopt;
  endpoint.port = *port;
  return endpoint;
}

std::optional<ServiceTag> service_of(std::string_view key, std::string_view value) {
  if (!key.starts_with(service_tag_prefix)) return std::nullopt;
  key.remove_prefix(service_tag_prefix.size());
  const std::string_view name = key.substr(0, key.find('.'));
  const std::string_view id = name == key ? std::string_view() : key.substr(name.size() + 1);
  if (!is_valid_service_name(name) || (name != key && !is_valid_instance_id(id)))
    return std::nullopt;
  const std::string_view first_word = value.substr(0, value.find(' '));
  const std::size_t comma = first_word.find(',');
  const auto endpoint = parse_service_endpoint(first_word.substr(0, comma));
  if (!endpoint) return std::nullopt;
  const std::string state(trim_space(value.substr(first_word.size())));
  ServiceTag instance{.name = to_lower(name),
                      .port = endpoint->port,
                      .up = is_available_state(state),
                      .id = to_lower(id),
                      .address = endpoint->address,
                      .state = state};
  if (comma == std::string_view::npos) return instance;
  for (const std::string& item : split(first_word.substr(comma + 1), ',')) {
    if (const std::size_t equals = item.find('='); item.starts_with('@') && equals != item.npos) {
      instance.meta[item.substr(1, equals - 1)] = percent_decoded(item.substr(equals + 1));
    } else {
      instance.tags.push_back(percent_decoded(item));
    }
  }
  return instance;
}

std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags) {
  std::vector<ServiceTag> services;
  std::vector<std::string> roles;
  Reader in(as_bytes(encoded_tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    const std::string_view value = msgpack::read_text(in);
    if (auto service = service_of(key, value)) {
      const auto same = [&](const ServiceTag& other) {
        return other.name == service->name && other.instance_id() == service->instance_id();
      };
      if (std::ranges::none_of(services, same)) services.push_back(std::move(*service));
    } else if (std::ranges::find(value_tags, key) != value_tags.end() &&
               is_valid_service_name(value)) {
      roles.push_back(to_lower(value));
    }
  }
  for (const std::string& role : roles) {
    if (std::ranges::count(services, role, &ServiceTag::name) == 0)
      services.push_back({.name = role});
  }
  return services;
}

}  // namespace starling::agent
