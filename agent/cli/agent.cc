#include "agent/agent.h"

#include <functional>
#include <iostream>
#include <sstream>

#include <unistd.h>

#include "agent/base/log/async_output.h"
#include "agent/base/log/printer.h"
#include "agent/base/machine_name.h"
#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

Help agent_help() {
  AgentFlags target;
  FlagSet flags;
  define_agent_flags(flags, target);
  Help help =
      help_text("agent [options]",
                "  Runs the agent, a member of the cluster, until it is interrupted. Other\n"
                "  commands connect to it at -rpc-addr.\n",
                flags);
  std::vector<KeyDescription> keys;
  for (const Option& option : all_options) {
    const auto& [flag, hint, text] = option.flag;
    if (option.key.empty()) continue;
    // A key without an example value shows its default.
    keys.push_back({.key = option.key,
                    .hint = hint.empty() ? shown(option, Config()) : std::string(hint),
                    .flag = flag,
                    .help = text});
  }
  add_keys(help, std::move(keys));
  return help;
}

std::string loss_text(bool json, std::uint64_t lines) {
  const std::string text = fmt::format("agent: Dropped {} log lines: output blocked", lines);
  std::ostringstream out;
  Printer(out, json).log({LogLevel::warn, log_line(LogLevel::warn, text)});
  return out.str();
}

int run_with(LoadedConfig loaded, std::span<const std::string> arguments, std::ostream& out) {
  Agent agent(std::move(loaded), {arguments.begin(), arguments.end()}, out);
  return agent.run();
}

int run_agent(std::span<const std::string> arguments, Console& console) {
  auto loaded = load_config(arguments);
  const bool json = loaded ? loaded->config.log_json : loaded.error().log_json;
  Printer printer(console.out, json), errors(console.err, json);
  if (!loaded) {
    const ConfigError& error = loaded.error();
    switch (error.kind) {
      case ConfigError::Kind::help:
        console.err << agent_help() << "\n";
        return 0;
      case ConfigError::Kind::flags:
        errors.verbatim(LogLevel::err, error.text + "\n");
        if (!json) console.out << "==> " << agent_help() << "\n";
        return 1;
      case ConfigError::Kind::config:
        for (const std::string& warning : error.warnings) printer.warn(warning);
        printer.err(error.text);
        return 1;
    }
  }
  if (loaded->config.node_name.empty()) {
    loaded->config.node_name = machine_name();
    const auto error_text = loaded->config.validate_node_names
                                ? validate_node_name(loaded->config.node_name)
                                : std::nullopt;
    if (error_text) {
      printer.err(*error_text);
      return 1;
    }
  }
  if (&console.out != &std::cout) return run_with(std::move(*loaded), arguments, console.out);
  std::cout.flush();
  AsyncOutput output(STDOUT_FILENO, {.loss_text = std::bind_front(loss_text, json)});
  std::ostream out(&output);
  return run_with(std::move(*loaded), arguments, out);
}

}  // namespace

Command agent_command() {
  return {"agent", "Run a starling agent", agent_help(), run_agent};
}

}  // namespace starling::agent::cli
