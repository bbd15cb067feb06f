// Forwards `starling lab` to the program starling-lab, which keeps the simulator out of the agent.
// The program is looked up in starling's own directory, then in PATH.
#pragma once

#include "agent/cli/command.h"

namespace starling::agent::cli {

// A line of the command list, which starling prints without running starling-lab.
struct CommandSummary {
  std::string_view name;
  std::string_view synopsis;
};
inline constexpr CommandSummary lab_summary{"lab", "Compare the stop rules of event gossip"};

// Returns a command that replaces this process with starling-lab. If that fails, the command prints
// an error and returns exit status 127.
Command forwarded_command(CommandSummary summary);

// Returns all_commands() with the help that `starling-lab describe` prints, for manual pages and
// shell completion. Without starling-lab, the help of a forwarded command only names that program.
std::vector<Command> documented_commands();

// Encodes the help of `commands` for `starling-lab describe`.
nlohmann::ordered_json describe_commands(std::span<const Command> commands);
// Returns the help of the command `name`, or nullopt if it is missing or malformed. The flag texts
// point into `description`, which must outlive the result.
std::optional<Help> described_help(const nlohmann::ordered_json& description,
                                   std::string_view name);

}  // namespace starling::agent::cli
