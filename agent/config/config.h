// The agent's configuration: defaults, files and flags, merged and validated.
//
// protocol/serf section 16.1. Files override defaults, in order, and flags override files. Scalars
// that are set override, booleans can only be turned on, tags merge by key, and lists are appended.
// A plain value, owned by the agent.
#pragma once

#include <array>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/flags.h"
#include "agent/config/option_types.h"
#include "agent/config/options.h"
#include "agent/config/services.h"

namespace starling::agent {

// The values from one source: a file or the flags. Options that the source omits stay unset; see
// unset_config().
struct PartialConfig {
  Config values = unset_config();
};

void merge(Config& config, const PartialConfig& over);

struct ConfigPath {
  std::string path;
  bool directory = false;
};

// The agent's command line during parsing.
struct AgentFlags {
  PartialConfig config;
  // For each option, the error in its flag value, if any. As in Serf, it is reported only after the
  // whole command line has been parsed.
  std::array<std::string, all_options.size()> faults;
  std::vector<ConfigPath> files;  // -config-file and -config-dir, in command-line order
};
void define_file_flags(FlagSet& flags, AgentFlags& target);  // only -config-file and -config-dir
void define_agent_flags(FlagSet& flags, AgentFlags& target);

struct ConfigError {
  enum class Kind : std::uint8_t {
    flags,   // invalid command line; print the help after the error
    help,    // help was requested
    config,  // any other error
  };
  Kind kind = Kind::config;
  std::string text;
  std::vector<std::string> warnings = {};  // printed before `text`
  bool log_json = false;  // the options that were read before the error select JSON output
};
struct LoadedConfig {
  Config config;
  std::vector<std::string> warnings;  // printed in the agent's output at start and reload
};
enum class LoadFor : std::uint8_t {
  start,
  reload,  // an unknown log level is not an error; the agent keeps the old level
};
// Parses the command line, reads the files, merges and validates. Only Go's syntax tolerates a
// positional argument.
std::expected<LoadedConfig, ConfigError> load_config(std::span<const std::string> arguments,
                                                     LoadFor purpose = LoadFor::start,
                                                     FlagSet::Syntax syntax = FlagSet::Syntax::go);
// Loads files only, for `starling config check`.
std::expected<LoadedConfig, std::string> load_config_files(const std::vector<ConfigPath>& paths);

// Returns the configured tags of the local member: `tags` (unless a tags file is used), `detect`
// (unless `tags` sets it) and the zone and cell. See also publish_tags().
Tags own_tags(const Config& config);
// Returns the services of a validated configuration.
std::vector<ServiceSpec> configured_services(const Config& config);
// Returns the `detect` option, or its default of one second for a sequencer with an etcd journal.
std::string own_detect_time(const Config& config);

// Returns Serf's error for a name that fails validate_node_names, or nullopt.
std::optional<std::string> validate_node_name(std::string_view name);

// Validates `config` and returns the first error, in Serf's wording where Serf has one. Raises
// intervals that are too short and adds a warning for each.
std::optional<std::string> check(Config& config, std::vector<std::string>& warnings,
                                 LoadFor purpose = LoadFor::start);

}  // namespace starling::agent
