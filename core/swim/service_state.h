// The part of a service tag, `svc.NAME=PORT[ STATE]`, that the engine reads. Pure functions.
#pragma once

#include <string_view>

#include "wire/tags.h"

namespace starling {

inline constexpr std::string_view service_tag_prefix = "svc.";

// Returns whether an instance in this state receives traffic.
constexpr bool is_available_state(std::string_view state) {
  return state.empty() || state == "warning" || state.starts_with("warning ");
}

// Returns whether a change of a member's metadata takes an instance out of service.
inline bool removes_service_instance(Bytes before, Bytes after) {
  const auto available = [](const Tag& tag) {
    const std::size_t space = tag.value.find(' ');
    return tag.key.starts_with(service_tag_prefix) &&
           (space == std::string_view::npos || is_available_state(tag.value.substr(space + 1)));
  };
  bool removed = false;
  for_each_tag(before, [&](const Tag& old) {
    if (removed || !available(old)) return;
    removed = true;
    for_each_tag(after, [&](const Tag& tag) { removed &= tag.key != old.key || !available(tag); });
  });
  return removed;
}

}  // namespace starling
