#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

Help unhost_help() {
  RpcFlags rpc;
  FormatFlag format;
  FlagSet flags;
  format.define(flags);
  rpc.define(flags);
  return help_text("unhost name [options]",
                   "  Removes a hosted member gracefully and waits until it has left the cluster.\n"
                   "  The agent and its other hosted members keep running.\n",
                   flags);
}

int run_unhost(std::span<const std::string> arguments, Console& console) {
  RpcFlags rpc;
  FormatFlag format;
  FlagSet flags;
  format.define(flags);
  rpc.define(flags);
  const auto name = parse_flags(flags, arguments, unhost_help(), console);
  if (!name) return name.error();
  if (name->size() != 1)
    return refuse("A name must be specified to unhost.", unhost_help(), console);
  if (!call_agent(rpc, console, "Error unhosting " + name->front(),
                  UnhostMemberRequest{.name = name->front()}))
    return 1;
  if (format.json()) {
    print_json(console.out, {{"unhosted", name->front()}});
    return 0;
  }
  console.out << name->front() << " has left\n";
  return 0;
}

}  // namespace

Command unhost_command() {
  return {"unhost", "Remove a hosted member from the agent", unhost_help(), run_unhost};
}

}  // namespace starling::agent::cli
