// Parses decimal numbers in text. Pure functions.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace starling {

// Returns nullopt unless all of `text` is one number that fits in Number. The syntax is that of
// std::from_chars: no spaces and no plus sign, and a floating-point Number accepts "inf" and "nan".
template <class Number>
std::optional<Number> number_from(std::string_view text) {
  Number value{};
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  if (error != std::errc{} || stop != end) return std::nullopt;
  return value;
}

}  // namespace starling
