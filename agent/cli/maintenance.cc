#include <fmt/ranges.h>

#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct MaintenanceFlags : RequestFlags {
  std::string reason;
  FlagSet flags() {
    FlagSet set = RequestFlags::flags();
    set.text({"reason", "text", "For start: text that 'starling services' shows."}, reason);
    return set;
  }
};

Help maintenance_help() {
  MaintenanceFlags options;
  return help_text(
      "maintenance [options] start|end [service]",
      "  Takes configured service instances of this agent out of DNS, or returns them.\n"
      "  Give an id, NAME-PORT or a service's name; the default is the whole host. Checks,\n"
      "  reloads and, with a data directory, restarts do not end a maintenance.\n",
      options.flags());
}

int run_maintenance(std::span<const std::string> arguments, Console& console) {
  MaintenanceFlags options;
  FlagSet flags = options.flags();
  const auto words = parse_flags(flags, arguments, maintenance_help(), console);
  if (!words) return words.error();
  // An unset variable in a script must not select all instances.
  if (words->empty() || words->size() > 2 || words->back().empty() ||
      (words->front() != "start" && words->front() != "end"))
    return refuse("Specify start or end, and at most one service.", maintenance_help(), console);
  const MaintenanceRequest request{.service = words->size() == 2 ? words->back() : "",
                                   .enable = words->front() == "start",
                                   .reason = options.reason};
  const auto response = call_agent(options.rpc, console, "Error changing maintenance", request);
  if (!response) return 1;
  if (request.enable && !response->stored)
    console.err << "Warning: a restart ends the maintenance, because the agent has no -data-dir\n";
  if (!response->remaining.empty())
    console.err << fmt::format(
        "Warning: another maintenance still covers {}; end it by the name that started it\n",
        fmt::join(response->remaining, ", "));
  if (console.json) {
    print_json(console.out, {{"instances", response->instances},
                             {"remaining", response->remaining},
                             {"stored", response->stored}});
  } else {
    console.out << fmt::format("Maintenance {}ed: {}\n", words->front(),
                               fmt::join(response->instances, ", "));
  }
  return 0;
}

}  // namespace

Command maintenance_command() {
  return {"maintenance", "Take local services out of DNS, or return them", maintenance_help(),
          run_maintenance};
}

}  // namespace starling::agent::cli
