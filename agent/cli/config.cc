#include <filesystem>

#include "agent/api/access/tokens.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/listen_socket.h"
#include "agent/cli/command.h"
#include "agent/config/file.h"
#include "agent/config/node_addresses.h"
#include "agent/host/engine_settings.h"
#include "agent/servers.h"

namespace starling::agent::cli {
namespace {

Help config_help() {
  FormatFlag format;
  FlagSet flags;
  format.define(flags);
  return help_text("config check [options] path ...",
                   "  Validates configuration files and directories. They are read in order, as\n"
                   "  the agent reads them, and later files override earlier ones. Errors are\n"
                   "  reported with their line numbers.\n"
                   "\n"
                   "  Referenced files, such as the keyring, are also read. No names are resolved\n"
                   "  and no ports are opened. A directory without configuration files is an\n"
                   "  error. The exit status is 0 if the configuration is valid.\n",
                   flags);
}

// Returns the errors that an agent would find at startup, limited to checks that are safe next to a
// running agent.
std::vector<std::string> startup_errors(const Config& config) {
  std::vector<std::string> errors;
  const auto record_error = [&](const std::string& key, const auto& result) {
    if (!result) errors.push_back((key.empty() ? "" : key + ": ") + result.error());
    return result.has_value();
  };
  const auto address = [&](const std::string& key, const auto& parts) {
    if (record_error(key, parts)) record_error(key, io::resolve_port(parts->port));
  };
  address("bind", io::split_with_default(config.bind, gossip_port));
  if (!config.advertise.empty()) {
    address("advertise", io::split_with_default(config.advertise, gossip_port));
  }
  if (unix_path_of(config.rpc_addr).empty())
    address("rpc_addr", io::split_host_port(config.rpc_addr));
  record_error("", read_rpc_tokens(config));
  if (!config.dns_addr.empty()) address("dns_addr", io::split_host_port(config.dns_addr));
  if (!config.http_addr.empty()) {
    address("http_addr", io::split_host_port(config.http_addr));
    record_error("", read_http_tokens(config));
    record_error("", Servers::read_certificate(config));
  }
  if (const auto files = read_named_files(config); record_error("", files)) {
    const Endpoint placeholder{IpAddress::v4(127, 0, 0, 1), gossip_port};
    record_error("", engine_options({.config = config, .files = *files, .advertise = placeholder}));
  }
  return errors;
}

int run_config(std::span<const std::string> arguments, Console& console) {
  FormatFlag format;
  FlagSet flags;
  format.define(flags);
  const auto positional = parse_flags(flags, arguments, config_help(), console);
  if (!positional) return positional.error();
  if (positional->size() < 2 || positional->front() != "check") {
    return refuse("The subcommand 'check' and at least one path must be specified.", config_help(),
                  console);
  }
  std::vector<ConfigPath> paths;
  std::vector<std::string> errors, warnings;
  for (const std::string& path : std::span(*positional).subspan(1)) {
    std::error_code ignored;
    paths.push_back({path, std::filesystem::is_directory(path, ignored)});
    // Check each file separately first, so that the errors of all files are reported.
    for (const std::string& message : config_faults(paths.back())) errors.push_back(message);
  }
  if (errors.empty()) {
    const auto loaded = load_config_files(paths);
    if (loaded) {
      warnings = loaded->warnings;
      errors = startup_errors(loaded->config);
    } else {
      errors.push_back(loaded.error());
    }
  }
  if (format.json()) {
    print_json(console.out,
               {{"valid", errors.empty()}, {"faults", errors}, {"warnings", warnings}});
    return errors.empty() ? 0 : 1;
  }
  for (const std::string& message : errors) console.err << message << "\n";
  if (!errors.empty()) return 1;
  for (const std::string& warning : warnings) console.err << warning << "\n";
  console.out << "Configuration is valid!\n";
  return 0;
}

}  // namespace

Command config_command() {
  return {"config", "Validate configuration files", config_help(), run_config};
}

}  // namespace starling::agent::cli
