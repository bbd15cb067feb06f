#include "agent/cli/command.h"
#include "agent/cli/completion_text.h"
#include "agent/cli/lab_program.h"

namespace starling::agent::cli {
namespace {

Help completion_help() {
  return help_text("completion bash|zsh|fish",
                   "  Prints a shell script that completes commands, flags and flag values.\n"
                   "\n"
                   "  For bash, run: source <(starling completion bash)\n"
                   "\n"
                   "  For zsh, save the script as _starling in a directory of fpath.\n"
                   "\n"
                   "  For fish, save it as ~/.config/fish/completions/starling.fish.\n",
                   FlagSet());
}

int run_completion(std::span<const std::string> arguments, Console& console) {
  FlagSet flags;
  const auto positional = parse_flags(flags, arguments, completion_help(), console);
  if (!positional) return positional.error();
  const std::string shell = positional->size() == 1 ? positional->front() : "";
  const std::vector<Command> commands = documented_commands();
  if (shell == "bash") {
    console.out << bash_completion(commands);
  } else if (shell == "zsh") {
    console.out << zsh_completion(commands);
  } else if (shell == "fish") {
    console.out << fish_completion(commands);
  } else {
    return refuse("A shell must be specified: bash, zsh or fish.", completion_help(), console);
  }
  return 0;
}

}  // namespace

Command completion_command() {
  return {"completion", "Print a shell completion script", completion_help(), run_completion};
}

}  // namespace starling::agent::cli
