// Colorizer: wraps text in ANSI color codes, or returns it unchanged if color is disabled.
#pragma once

#include <string>
#include <string_view>

#include <fmt/format.h>

namespace starling::agent::lab {

class Colorizer {
 public:
  explicit Colorizer(bool colored) : colored_(colored) {}
  std::string gray(std::string_view text) const { return paint("90", text); }
  std::string bold(std::string_view text) const { return paint("1", text); }
  std::string green(std::string_view text) const { return paint("32", text); }
  std::string red(std::string_view text) const { return paint("31", text); }
  std::string blue(std::string_view text) const { return paint("36", text); }

 private:
  std::string paint(std::string_view code, std::string_view text) const {
    return colored_ ? fmt::format("\x1b[{}m{}\x1b[0m", code, text) : std::string(text);
  }
  bool colored_;
};

}  // namespace starling::agent::lab
