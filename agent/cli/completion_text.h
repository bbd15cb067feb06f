// Generates shell completion scripts from the commands' help. Pure functions.
//
// The scripts complete commands and flags. They complete a flag's value if its hint lists the
// choices ("text|json") or names a file or directory.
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
