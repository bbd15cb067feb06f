// A minimal text formatter for log lines and errors, so that the library needs no fmt.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace starling::member {

// A text or an integer. Does not own the text.
class FormatArgument {
 public:
  FormatArgument(std::string_view text) : text_(text) {}
  FormatArgument(const std::string& text) : text_(text) {}
  FormatArgument(const char* text) : text_(text) {}
  FormatArgument(bool value) : text_(value ? "true" : "false") {}
  template <std::integral Integer>
  FormatArgument(Integer value)
      : number_(static_cast<std::uint64_t>(value)),
        kind_(std::signed_integral<Integer> ? Kind::signed_number : Kind::unsigned_number) {}
  FormatArgument(double) = delete;

  void append_to(std::string& out) const;

 private:
  enum class Kind : std::uint8_t { text, signed_number, unsigned_number };
  std::string_view text_;
  std::uint64_t number_ = 0;
  Kind kind_ = Kind::text;
};
using FormatArguments = std::initializer_list<FormatArgument>;

// Replaces each "{}" in `pattern` with the next argument. Surplus placeholders stay, and surplus
// arguments are ignored.
std::string format_list(std::string_view pattern, FormatArguments arguments);
std::string format_text(std::string_view pattern, const auto&... arguments) {
  return format_list(pattern, {arguments...});
}

}  // namespace starling::member
