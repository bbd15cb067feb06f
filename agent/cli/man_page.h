// Generates manual pages in troff from the commands' help. Pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "agent/cli/command.h"

namespace starling::agent::cli {

// Returns starling(1): the command list, environment variables and exit statuses.
std::string man_overview(std::span<const Command> commands);
// Returns starling-COMMAND(1).
std::string man_page(const Command& command);

// Escapes one or more lines so that troff renders them literally.
std::string troff_text(std::string_view text);

}  // namespace starling::agent::cli
