#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct HostFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::vector<std::string> tag_pairs;
  std::string advertise;
  std::optional<int> pid;
  FlagSet flags() {
    FlagSet set;
    set.list({"tag", "key=value", "Tag of the hosted member. May be repeated."}, tag_pairs);
    set.text({"advertise", "ip[:port]",
              "Address to advertise for the hosted member. Omitted parts\n"
              "default to the agent's advertise address."},
             advertise);
    set.integer({"pid", "4711",
                 "ID of the process that the member represents. When the\n"
                 "process exits, the member is immediately announced as\n"
                 "failed."},
                pid);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help host_help() {
  HostFlags options;
  return help_text(
      "host name [options]",
      "  Adds a hosted member to a running agent. To the rest of the cluster it looks\n"
      "  like a separate agent. It exists until the agent stops or the process given\n"
      "  by -pid exits.\n"
      "\n"
      "  A name that is alive elsewhere is rejected. A member that failed on another\n"
      "  agent can be hosted here immediately, but peers show it as alive only after\n"
      "  they have forgotten the failure. That takes one to two minutes, and longer\n"
      "  for Serf agents in a cluster of hundreds.\n",
      options.flags());
}

int run_host(std::span<const std::string> arguments, Console& console) {
  HostFlags options;
  FlagSet flags = options.flags();
  const auto name = parse_flags(flags, arguments, host_help(), console);
  if (!name) return name.error();
  if (name->size() != 1) return refuse("A name must be specified to host.", host_help(), console);
  auto tags = parse_tags(options.tag_pairs);
  if (!tags) return console.fail("Error: " + tags.error());
  if (options.pid && *options.pid < 1) {
    return console.fail("Error: -pid must be a positive process ID");
  }
  const auto done =
      call_agent(options.rpc, console, "Error hosting " + name->front(),
                 HostMemberRequest{.name = name->front(),
                                   .tags = std::move(*tags),
                                   .advertise = options.advertise,
                                   .pid = static_cast<std::uint64_t>(options.pid.value_or(0))});
  if (!done) return 1;
  if (options.format.json()) {
    print_json(console.out, {{"hosted", name->front()}});
    return 0;
  }
  console.out << "Hosting " << name->front() << "\n";
  return 0;
}

}  // namespace

Command host_command() {
  return {"host", "Add a hosted member to the agent", host_help(), run_host};
}

}  // namespace starling::agent::cli
