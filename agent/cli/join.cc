#include "agent/cli/command.h"
#include "agent/config/join_token.h"

namespace starling::agent::cli {
namespace {

struct JoinFlags {
  RpcFlags rpc;
  FormatFlag format;
  bool replay = false;
  FlagSet flags() {
    FlagSet set;
    set.boolean({"replay", "", "Also deliver user events sent before the join."}, replay);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help join_help() {
  JoinFlags options;
  return help_text("join [options] address ...",
                   "  Joins the agent to a cluster by contacting one or more existing members. An\n"
                   "  address is host, host:port or name/host:port. A DNS SRV name such as\n"
                   "  _serf._tcp.example.com expands to all of its targets.\n",
                   options.flags());
}

int run_join(std::span<const std::string> arguments, Console& console) {
  JoinFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, join_help(), console);
  if (!positional) return positional.error();
  if (positional->empty()) {
    return refuse("At least one address to join must be specified.", join_help(), console);
  }
  if (std::ranges::any_of(*positional, looks_like_join_token))
    return console.fail("A join token is not an address; start the agent with STARLING_JOIN_TOKEN");
  const auto joined = call_agent(options.rpc, console, "Error joining the cluster",
                                 JoinRequest{.existing = *positional, .replay = options.replay});
  if (!joined) return 1;
  if (options.format.json()) {
    print_json(console.out, {{"reached", joined->count}});
    return 0;
  }
  console.out << "Successfully joined cluster by contacting " << joined->count << " nodes.\n";
  return 0;
}

}  // namespace

Command join_command() {
  return {"join", "Join the agent to a cluster", join_help(), run_join};
}

}  // namespace starling::agent::cli
