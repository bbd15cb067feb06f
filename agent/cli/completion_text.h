// Generates shell completion scripts from the commands' help. Pure functions.
//
// The scripts complete commands and flags. They also complete a flag's value if its hint (the
// placeholder in the help) lists the choices, as "text|json" does, or stands for a file or
// directory.
#pragma once

#include <span>
#include <string>

#include "agent/cli/command.h"

namespace starling::agent::cli {

// A script to source, installed as /usr/share/bash-completion/completions/starling.
std::string bash_completion(std::span<const Command> commands);
// Defines the function _starling. Installed as _starling in a directory of fpath.
std::string zsh_completion(std::span<const Command> commands);
// Installed as ~/.config/fish/completions/starling.fish.
std::string fish_completion(std::span<const Command> commands);

}  // namespace starling::agent::cli
