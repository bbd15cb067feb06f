// Log levels and their names.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace starling::member {

enum class LogLevel : std::uint8_t { trace, debug, info, warn, err };
inline constexpr std::array<std::string_view, 5> log_level_names{"TRACE", "DEBUG", "INFO", "WARN",
                                                                 "ERR"};
// Case-insensitive. Returns nullopt for an unknown name.
std::optional<LogLevel> log_level_from(std::string_view text);

}  // namespace starling::member
