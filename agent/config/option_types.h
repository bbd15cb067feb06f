// The operations on an option, by type: read from a file, define as a flag, merge, format,
// validate.
//
// The types are those of Config's members: boolean, integer, duration, string, list and tags.
// option_types.cc groups the implementations by type. Each function takes the whole Config and
// accesses the option's member.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "agent/config/options.h"

namespace starling::agent {

// All errors in one file, so that the user can fix them in one pass.
struct FileFaults {
  std::vector<std::string> errors;  // in the wording of Serf's decoder
  std::string duration_error;  // the first invalid duration; reported only if `errors` is empty
  // The same errors in plain wording, as pairs of key path and message. json_line_numbers() maps
  // the key path to a line number.
  std::vector<std::pair<std::string, std::string>> locations;
};

// Returns the name that Go's errors use for the type of `value`.
std::string_view go_type(const nlohmann::json& value);

// Returns a Config with every option unset, to hold the values of one file or of the flags.
Config unset_config();

// Reads the option's JSON value into `into`, and adds any errors to `faults`. `key_path` is the key
// as errors name it: "tags" or "mdns[interface]".
void read_json(const Option& option, std::string_view key_path, const nlohmann::json& value,
               Config& into, FileFaults& faults);

// Defines the option's flag, which stores its value in `into`. `fault` receives an error that, as
// in Serf, is reported only after the whole command line has been parsed. `into` and `fault` must
// outlive `flags`.
void define_flag(const Option& option, FlagSet& flags, Config& into, std::string& fault);

// Merges the option from a later source, `over`. Strings and numbers that are set override,
// booleans can only be turned on, tags merge by key, and lists are appended.
void merge(const Option& option, Config& value, const Config& over);

// Formats the value for display. Does not hide secrets.
std::string shown(const Option& option, const Config& config);

// Returns an error message if the value is outside the option's bounds.
std::optional<std::string> out_of_bounds(const Option& option, const Config& config);

}  // namespace starling::agent
