// The old names of renamed flags, configuration keys and values. They are accepted for one release,
// with a warning, and never appear in help, completion or man pages.
//
// This is the only table of old names. docs/reference/serf-compatibility.md lists them for users.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace starling::agent {

struct DeprecatedName {
  std::string_view old_name;
  std::string_view new_name;
};

// An entry applies only to commands that define the new flag and not the old one. For example,
// `decode` defines its own `-port`, which is therefore not treated as `-transport`.
inline constexpr std::array<DeprecatedName, 7> deprecated_flags{{
    {"lanes", "shards"},
    {"pin-lanes", "pin-shards"},
    {"early", "optimistic"},
    {"strangers", "serf-share"},
    {"acts", "scenario"},
    {"port", "transport"},
    {"period", "probe-interval"},
}};

// Top-level keys of configuration files, in lowercase.
inline constexpr std::array<DeprecatedName, 3> deprecated_keys{{
    {"lanes", "shards"},
    {"pin_lanes", "pin_shards"},
    {"disable_reunion", "disable_auto_rejoin"},
}};

// The suffix of a detection time, as in "1s,dry-run". Parsed in core/swim/detect_time.cc.
inline constexpr DeprecatedName deprecated_detect_mode{"trial", "dry-run"};

// The kind of an event handler filter, as in "optimistic:TOPIC". Parsed in agent/events/filter.cc.
inline constexpr DeprecatedName deprecated_handler_filter{"early", "optimistic"};

// An environment variable of event handlers. The agent sets both names; it cannot warn, because it
// does not know which one a handler reads.
inline constexpr DeprecatedName deprecated_handler_variable{"STARLING_EARLY_ID",
                                                            "STARLING_TENTATIVE_ID"};

// Returns the warning for a use of the old name. `kind` starts the sentence, such as "Flag".
// `prefix` is printed before both names, such as "-".
inline std::string deprecation_warning(std::string_view kind, const DeprecatedName& name,
                                       std::string_view prefix = {}) {
  return fmt::format("{} {}{} is deprecated and will be removed in the next release; use {}{}",
                     kind, prefix, name.old_name, prefix, name.new_name);
}

}  // namespace starling::agent
