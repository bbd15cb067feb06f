// Maps the values of a JSON text to line numbers, for error messages.
//
// The text should already be valid JSON; the scan stops at malformed input and returns fewer
// entries. Values nested deeper than line_numbers_depth_max get no entry of their own.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

namespace starling::agent {

inline constexpr std::size_t line_numbers_depth_max = 4;

// Maps the path of each value to its line number, starting at 1. A path is "key" (lowercased) at
// the top level, and "key[name]" or "key[0]" below it. For an object member, the line is that of
// its key.
using JsonLineNumbers = std::map<std::string, std::size_t>;
JsonLineNumbers json_line_numbers(std::string_view json);

}  // namespace starling::agent
