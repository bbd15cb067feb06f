// The flags that `lab` and `bench` share: numbers, lists and result files.
//
// A setter replaces its target, which must outlive it. Any thread.
#pragma once

#include <algorithm>

#include "agent/base/flags.h"
#include "core/serf/stop_rule.h"
#include "io/storage/text_file.h"

namespace starling::agent {

using ParseError = std::optional<std::string>;

// Calls `take` for each comma-separated part. Stops at the first error and returns it.
template <class Take>
ParseError each_part(std::string_view text, Take&& take) {
  while (true) {
    const std::size_t comma = std::min(text.find(','), text.size());
    if (ParseError error = take(text.substr(0, comma))) return error;
    if (comma == text.size()) return std::nullopt;
    text.remove_prefix(comma + 1);
  }
}

template <class Number>
FlagSet::Setter whole_number(Number& target, std::uint64_t min, std::uint64_t max) {
  return [&target, min, max](std::string_view text) -> ParseError {
    const auto number = whole_in(text);
    if (!number) return "parse error";
    if (*number < static_cast<double>(min) || *number > static_cast<double>(max)) {
      return "must be " + std::to_string(min) + " to " + std::to_string(max);
    }
    target = static_cast<Number>(*number);
    return std::nullopt;
  };
}

// "1k,10k". A number out of range is reported as `range_error`.
FlagSet::Setter whole_numbers(std::vector<std::uint32_t>& target, std::uint32_t min,
                              std::uint32_t max, std::string range_error);

// Every stop rule, with its default parameters.
std::vector<StopRule> all_rules();
// "all", "auto,hops:7,10"
FlagSet::Setter stop_rules(std::vector<StopRule>& target);

// Opens the file of a flag such as -json. Returns nullopt for an empty path.
std::expected<std::optional<io::ResultFile>, std::string> open_results(const std::string& path);

}  // namespace starling::agent
