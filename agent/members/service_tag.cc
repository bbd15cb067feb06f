#include "agent/members/service_tag.h"

#include <algorithm>
#include <charconv>

#include "agent/base/member_names.h"
#include "member/base/go_text.h"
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

std::optional<ServiceTag> service_of(std::string_view key, std::string_view value) {
  if (!key.starts_with(service_tag_prefix)) return std::nullopt;
  const std::string_view name = key.substr(service_tag_prefix.size());
  std::uint16_t port = 0;
  const char* const end = value.data() + value.size();
  const auto [read_to, error] = std::from_chars(value.data(), end, port);
  if (error != std::errc() || port == 0 || !is_valid_service_name(name)) return std::nullopt;
  if (read_to != end && *read_to != ' ') return std::nullopt;
  return ServiceTag{.name = to_lower(name),
                    .port = port,
                    .up = trim_space({read_to, static_cast<std::size_t>(end - read_to)}).empty()};
}

std::vector<ServiceTag> services_of(std::string_view encoded_tags,
                                    std::span<const std::string> value_tags) {
  std::vector<ServiceTag> services;
  const auto add = [&](ServiceTag service) {
    const auto same = std::ranges::find(services, service.name, &ServiceTag::name);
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
