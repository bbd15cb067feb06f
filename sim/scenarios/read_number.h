// Parses the numbers on the simulator's command line.
#pragma once

#include <charconv>
#include <string_view>
#include <type_traits>

namespace starling::sim {

// Returns true if all of `text` is a number from `low` to `high`. May change `value` in any case.
template <class Number>
bool read_number(std::string_view text, std::type_identity_t<Number> low,
                 std::type_identity_t<Number> high, Number& value) {
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  return error == std::errc{} && stop == end && value >= low && value <= high;
}

}  // namespace starling::sim
