#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

Help leave_help() {
  RequestFlags options;
  return help_text(
      "leave [options]",
      "  Leaves the cluster gracefully and stops the agent. To remove another member,\n"
      "  use force-leave or unhost.\n",
      options.flags());
}

int run_leave(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, leave_help(), console);
  if (!positional) return positional.error();
  // Serf ignores a name here and stops the local agent, which the user probably did not intend.
  if (!positional->empty()) {
    return console.fail(
        "leave takes no name: it stops the agent at -rpc-addr. To remove another member, use "
        "force-leave or unhost.");
  }
  if (!call_agent(options.rpc, console, "Error leaving", LeaveRequest{})) return 1;
  if (options.format.json()) {
    print_json(console.out, {{"left", true}});
    return 0;
  }
  console.out << "Graceful leave complete\n";
  return 0;
}

}  // namespace

Command leave_command() {
  return {"leave", "Leave the cluster gracefully and stop the agent", leave_help(), run_leave};
}

}  // namespace starling::agent::cli
