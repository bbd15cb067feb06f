#include "agent/cli/command.h"
#include "agent/cli/member_printer.h"

namespace starling::agent::cli {
namespace {

Help hosted_help() {
  RequestFlags options;
  return help_text("hosted [options]",
                   "  Lists the agent's hosted members, excluding the agent itself.\n",
                   options.flags());
}

int run_hosted(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, hosted_help(), console);
  if (!positional) return positional.error();
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  MemberPrinter printer(console, options.format.format, false);
  const auto done = client->hosted([&](const MemberInfo& member) { printer.add(member); });
  if (!done) {
    return console.fail("Error retrieving hosted members: " + done.error().text);
  }
  return printer.finish();
}

}  // namespace

Command hosted_command() {
  return {"hosted", "List the agent's hosted members", hosted_help(), run_hosted};
}

}  // namespace starling::agent::cli
