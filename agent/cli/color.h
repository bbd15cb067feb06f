// Terminal colors. They are used only if the output is a terminal and NO_COLOR is not set.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace starling::agent::cli {

enum class Color : std::uint8_t { none, red, green, yellow, gray, bold };

// Wraps `text` in ANSI escape sequences. Returns it unchanged for the color `none`.
std::string paint(std::string_view text, Color color);

// Returns true if the descriptor is a terminal that supports color (isatty, TERM, NO_COLOR).
bool supports_color(int descriptor);

// The color of a status: alive green, leaving and unreachable yellow, failed red, left gray.
Color color_of_status(std::string_view status);
// The color of a log line, chosen by its level.
Color color_of_log_line(std::string_view line);

}  // namespace starling::agent::cli
