// Test helpers that parse a command's arguments without running the command.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "agent/base/flags.h"

namespace starling::agent {

// `Flags` must have flags(), and finish(), which returns the options or an error.
template <class Flags>
auto read_options(const std::vector<std::string>& arguments)
    -> decltype(std::declval<Flags&>().finish()) {
  Flags flags;
  FlagSet set = flags.flags();
  const auto rest = set.parse(arguments);
  if (!rest) return std::unexpected(rest.error().text);
  return flags.finish();
}

template <class Flags>
std::string error_of_options(const std::vector<std::string>& arguments) {
  const auto options = read_options<Flags>(arguments);
  return options ? "none" : options.error();
}

}  // namespace starling::agent
