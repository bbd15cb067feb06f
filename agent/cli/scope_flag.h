// The -scope flag of the commands that reach all cells by default.
#pragma once

#include "agent/base/flags.h"

namespace starling::agent::cli {

// `cell_only` must outlive `flags`.
inline void define_scope(FlagSet& flags, bool& cell_only) {
  flags.custom({"scope", "fleet|cell", "'cell' limits the command to the agent's cell."},
               [&cell_only](std::string_view value) -> std::optional<std::string> {
                 cell_only = value == "cell";
                 if (cell_only || value == "fleet") return std::nullopt;
                 return "must be fleet or cell";
               });
}

}  // namespace starling::agent::cli
