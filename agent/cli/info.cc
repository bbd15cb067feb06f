#include "agent/cli/command.h"
#include "agent/cli/json_text.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

Help info_help() {
  RequestFlags options;
  return help_text("info [options]", "  Shows the agent's status and statistics.\n",
                   options.flags());
}

std::string as_lines(const Stats& stats) {
  std::string out;
  for (const auto& [section, values] : stats) {
    out += section + ":\n";
    for (const auto& [key, value] : values) out += "\t" + key + " = " + value + "\n";
  }
  return out;
}

// Serf's RPC carries every value as a string. Names and tags remain strings.
nlohmann::ordered_json typed_stats(const Stats& stats) {
  nlohmann::ordered_json typed = stats;
  for (const char* const section : {"runtime", "serf", "starling"}) {
    if (!stats.contains(section)) continue;
    for (const auto& [key, text] : stats.at(section)) {
      if (key == "cell" || key == "cell_label" || key == "key_fingerprints") continue;
      const auto value = nlohmann::ordered_json::parse(text, nullptr, false);
      if (value.is_number() || value.is_boolean()) typed[section][key] = value;
    }
  }
  return typed;
}

int run_info(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, info_help(), console);
  if (!positional) return positional.error();
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const auto stats = client->stats();
  if (!stats) {
    return console.fail("Error querying agent: " + stats.error());
  }
  if (const auto error = options.format.validate()) {
    return console.fail("Encoding error: " + *error);
  }
  if (console.json && !console.as_serf) {
    print_json(console.out, typed_stats(*stats));
    return 0;
  }
  const std::string shown =
      options.format.json() ? stats_json(*stats) : as_lines(printable_stats(*stats));
  console.out << trim_space(shown) << "\n";
  return 0;
}

}  // namespace

Command info_command() {
  return {"info", "Show the agent's status and statistics", info_help(), run_info};
}

}  // namespace starling::agent::cli
