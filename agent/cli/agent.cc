#include "agent/agent.h"

#include <cstdlib>
#include <filesystem>
#include <functional>
#include <iostream>
#include <sstream>

#include <unistd.h>

#include "agent/base/log/async_output.h"
#include "agent/base/log/printer.h"
#include "agent/base/machine_name.h"
#include "agent/cli/command.h"
#include "agent/config/setup.h"

namespace starling::agent::cli {
namespace {

constexpr std::string_view agent_description =
    "  Runs the agent, a member of the cluster, until it is interrupted. Other\n"
    "  commands connect to it at -rpc-addr.\n";

// A key without an example value shows its default.
std::string key_hint(const Option& option) {
  return option.flag.hint.empty() ? shown(option, Config()) : std::string(option.flag.hint);
}

std::string option_entry(const Option& option) {
  const auto& [flag, hint, text] = option.flag;
  return flag.empty() ? help_lines(option.key, key_hint(option), text)
                      : help_lines(fmt::format("-{}", flag), hint, text);
}

std::string common_agent_help() {
  std::string text =
      help_text("agent [options]", agent_description, {}).text + "\n\nCommon options:\n\n";
  for (const Option& option : all_options) {
    if (option.use == Option::Use::common) text += option_entry(option);
  }
  AgentFlags target;
  FlagSet files;
  define_file_flags(files, target);
  return text + files.usage();
}

Help agent_help() {
  AgentFlags target;
  FlagSet flags;
  define_agent_flags(flags, target);
  Help help = help_text("agent [options]", agent_description, flags);
  help.text =
      common_agent_help() + "\nA name without a dash is a key of the configuration files.\n";
  std::string tuning;
  for (const Option& option : all_options) {
    if (!option.heading.empty()) help.text += fmt::format("\n{}:\n\n", option.heading);
    if (option.use == Option::Use::ordinary) help.text += option_entry(option);
    if (option.use == Option::Use::tuning) tuning += option_entry(option);
    help.keys.push_back({.key = option.key,
                         .hint = key_hint(option),
                         .flag = option.flag.name,
                         .help = option.flag.help,
                         .unstable = option.use == Option::Use::tuning});
  }
  help.text += "\nTuning (unstable: a minor release may change these):\n\n" + tuning;
  help.text.pop_back();
  return help;
}

std::string loss_text(bool json, std::uint64_t lines) {
  const std::string text = fmt::format("agent: Dropped {} log lines: output blocked", lines);
  std::ostringstream out;
  Printer(out, json).log({LogLevel::warn, log_line(LogLevel::warn, text)});
  return out.str();
}

// Returns the exit status and Agent::start_error(), once the output is written.
std::pair<int, std::string> run_with(LoadedConfig loaded, std::span<const std::string> arguments,
                                     std::ostream& console) {
  std::optional<AsyncOutput> queue;
  console.flush();
  if (&console == &std::cout) {
    queue.emplace(STDOUT_FILENO, AsyncOutput::Options{.loss_text = std::bind_front(
                                                          loss_text, loaded.config.log_json)});
  }
  std::ostream out(queue ? &*queue : console.rdbuf());
  Agent agent(std::move(loaded), {arguments.begin(), arguments.end()}, out);
  const int status = agent.run();
  return {status, agent.start_error()};
}

int run_agent(std::span<const std::string> arguments, Console& console) {
  auto loaded = load_config(arguments, LoadFor::start,
                            console.as_serf ? FlagSet::Syntax::go : FlagSet::Syntax::interleaved);
  const bool json = loaded ? loaded->config.log_json : loaded.error().log_json;
  Printer printer(console.errors(), json), errors(console.err, json);
  if (!loaded) {
    const ConfigError& error = loaded.error();
    switch (error.kind) {
      case ConfigError::Kind::help:
        console.help() << common_agent_help() << "\nRun 'starling help agent' for all options.\n";
        return 0;
      case ConfigError::Kind::flags:
        if (!console.as_serf && !json) return refuse(error.text, agent_help(), console);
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
  if (const std::string warning = setup_warning(loaded->config);
      !warning.empty() && !console.as_serf)
    loaded->warnings.push_back(warning);
  const Config& config = loaded->config;
  // Commands in handlers and checks would otherwise dial a port that any local user can open.
  if (has_unusual_rpc_socket(config)) setenv("SERF_RPC_ADDR", config.rpc_addr.c_str(), 0);
  // Serf does not create these directories. The first write reports a failure.
  for (const std::filesystem::path file :
       {config.snapshot_path, config.tags_file, config.kv_file}) {
    if (std::error_code ignored; !console.as_serf)
      std::filesystem::create_directories(file.parent_path(), ignored);
  }
  const auto [status, error] = run_with(std::move(*loaded), arguments, console.out);
  if (!error.empty()) printer.err(error);
  return status;
}

}  // namespace

Command agent_command() {
  return {"agent", "Run a starling agent", agent_help(), run_agent};
}

}  // namespace starling::agent::cli
