#include "agent/cli/color.h"

#include <cstdlib>

#include <unistd.h>

namespace starling::agent::cli {

std::string paint(std::string_view text, Color color) {
  std::string_view code;
  switch (color) {
    case Color::none:
      return std::string(text);
    case Color::red:
      code = "31";
      break;
    case Color::green:
      code = "32";
      break;
    case Color::yellow:
      code = "33";
      break;
    case Color::gray:
      code = "90";
      break;
    case Color::bold:
      code = "1";
      break;
  }
  std::string out = "\x1b[";
  out.append(code).append("m").append(text).append("\x1b[0m");
  return out;
}

bool supports_color(int descriptor) {
  const char* const no_color = std::getenv("NO_COLOR");
  if (no_color != nullptr && *no_color != '\0') return false;
  const char* const terminal = std::getenv("TERM");
  if (terminal != nullptr && std::string_view(terminal) == "dumb") return false;
  return isatty(descriptor) == 1;
}

Color color_of_status(std::string_view status) {
  if (status == "alive") return Color::green;
  if (status == "leaving" || status == "unreachable") return Color::yellow;
  if (status == "failed") return Color::red;
  if (status == "left") return Color::gray;
  return Color::none;
}

Color color_of_log_line(std::string_view line) {
  if (line.find("[ERR]") != std::string_view::npos) return Color::red;
  if (line.find("[WARN]") != std::string_view::npos) return Color::yellow;
  if (line.find("[DEBUG]") != std::string_view::npos) return Color::gray;
  if (line.find("[TRACE]") != std::string_view::npos) return Color::gray;
  return Color::none;
}

}  // namespace starling::agent::cli
