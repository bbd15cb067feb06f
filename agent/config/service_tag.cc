#include "agent/config/service_tag.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "agent/base/member_names.h"
#include "core/base/endpoint.h"
#include "node/member/base/go_text.h"
#include "wire/base/number.h"
#include "wire/msgpack.h"

namespace starling::agent {

bool is_valid_service_name(std::string_view name) {
  constexpr std::size_t bytes_max = 63;
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_';
  };
  return !name.empty() && name.size() <= bytes_max && std::ranges::all_of(name, fits);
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
  endpoint.port = number_from<std::uint16_t>(text).value_or(0);
  if (endpoint.port == 0) return std::nullopt;
  return endpoint;
}

std::optional<ServiceTag> service_of(std::string_view key, std::string_view value) {
  if (!key.starts_with(service_tag_prefix)) return std::nullopt;
  key.remove_prefix(service_tag_prefix.size());
  const std::string_view name = key.substr(0, key.find('.'));
  const std::string_view id = name == key ? std::string_view() : key.substr(name.size() + 1);
  if (!is_valid_service_name(name) || (name != key && !is_valid_service_name(id)))
    return std::nullopt;
  const std::string_view first_word = value.substr(0, value.find(' '));
  const auto endpoint = parse_service_endpoint(first_word);
  if (!endpoint) return std::nullopt;
  const std::string state(trim_space(value.substr(first_word.size())));
  return ServiceTag{.name = to_lower(name),
                    .port = endpoint->port,
                    .up = state.empty(),
                    .id = to_lower(id),
                    .address = endpoint->address,
                    .state = state};
}

std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags) {
  std::vector<ServiceTag> services;
  const auto add = [&](ServiceTag service) {
    const auto same = std::ranges::find_if(services, [&](const ServiceTag& other) {
      return other.name == service.name &&
             (other.port == 0 || service.port == 0 || other.instance_id() == service.instance_id());
    });
    if (same == services.end()) {
      services.push_back(std::move(service));
    } else if (same->port == 0) {
      *same = std::move(service);
    }
  };
  Reader in(as_bytes(encoded_tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    const std::string_view value = msgpack::read_text(in);
    if (auto service = service_of(key, value)) {
      add(std::move(*service));
    } else if (std::ranges::find(value_tags, key) != value_tags.end() &&
               is_valid_service_name(value)) {
      add({.name = to_lower(value)});
    }
  }
  return services;
}

}  // namespace starling::agent
