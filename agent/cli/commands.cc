#include <fmt/format.h>
#include <algorithm>
#include <iterator>

#include "agent/cli/command.h"
#include "agent/cli/lab_program.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

bool is_help(std::string_view argument) {
  return argument == "-h" || argument == "-help" || argument == "--help";
}

std::vector<Command> grouped_commands() {
  std::vector<Command> commands;
  const auto add = [&](std::string_view group, std::initializer_list<Command> members) {
    for (const Command& command : members) commands.emplace_back(command).group = group;
  };
  add("Common commands", {agent_command(), token_command(), members_command(), status_command(),
                          event_command(), query_command(), services_command(), kv_command()});
  add("Membership and keys",
      {join_command(), leave_command(), force_leave_command(), tags_command(), host_command(),
       unhost_command(), hosted_command(), cells_command(), keygen_command(), keys_command()});
  add("Services and ordered events", {maintenance_command(), check_command(), render_command(),
                                      follow_command(), topics_command()});
  add("Diagnosis",
      {explain_command(), top_command(), monitor_command(), info_command(), reachability_command(),
       rtt_command(), trace_command(), inspect_command(), decode_command()});
  add("Measurement", {bench_command(), forwarded_command(lab_summary)});
  add("Other commands", {config_command(), completion_command(), man_command(), version_command()});
  return commands;
}

void print_usage(const std::vector<Command>& commands, std::ostream& out) {
  out << "Usage: starling [--version] [--help] <command> [<args>]\n";
  for (std::string_view group; const Command& command : commands) {
    if (std::exchange(group, command.group) != command.group) out << "\n" << group << ":\n";
    out << fmt::format("    {:16}{}\n", command.name, command.synopsis);
  }
  out << "\nRun 'starling help COMMAND' for its options.\n";
}

}  // namespace

std::vector<Command> all_commands() {
  std::vector<Command> commands = grouped_commands();
  std::ranges::sort(commands, {}, &Command::name);
  return commands;
}

int run(std::span<const std::string> arguments, Console& console) {
  const std::vector<Command> commands = grouped_commands();
  const bool complete_help = !arguments.empty() && arguments.front() == "help";
  if (complete_help) arguments = arguments.subspan(1);
  const auto name = std::ranges::find_if(
      arguments, [](const std::string& argument) { return !argument.starts_with('-'); });
  constexpr std::array serf_commands{"agent",  "event",        "force-leave", "info",    "join",
                                     "keygen", "keys",         "leave",       "members", "monitor",
                                     "query",  "reachability", "rtt",         "tags",    "version"};
  if (name != arguments.end() && std::ranges::count(serf_commands, *name) == 0)
    console.as_serf = false;
  // Serf takes -h and -v in any position, even as the value of another flag.
  const auto end = console.as_serf ? std::ranges::find(arguments, "--") : name;
  const bool help = complete_help || std::any_of(arguments.begin(), end, is_help);
  if (std::any_of(arguments.begin(), end, [](std::string_view argument) {
        return argument == "-v" || argument == "-version" || argument == "--version";
      })) {
    return version_command().run({}, console);
  }
  if (name == arguments.end()) {
    print_usage(commands, help ? console.help() : console.err);
    return help ? 0 : 127;
  }
  const auto command = std::ranges::find(commands, *name, &Command::name);
  if (command == commands.end()) {
    console.err << "Unknown command " << go_quote(*name) << ". Run 'starling help' for the list.\n";
    return 127;
  }
  if (help && command->forwarded) return command->run(std::vector<std::string>{"-help"}, console);
  if (help) {
    console.help() << command->help << "\n";
    return 0;
  }
  if (name != arguments.begin())
    return refuse("Flags must follow the command name.", command->help, console);
  return command->run(arguments.subspan(1), console);
}

}  // namespace starling::agent::cli
