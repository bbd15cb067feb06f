// The agent's configuration: what flags and files say, merged, checked and with defaults.
//
// protocol/serf section 16.1. Defaults <- files in order <- flags. Scalars that are set override,
// booleans can only be turned on, tags merge by key, lists are appended. A plain value, owned by
// the agent.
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

namespace starling::agent {

// What one source says: the values that it sets, and nothing_said() for the others.
struct PartialConfig {
  Config values = nothing_said();
};

void merge(Config& config, const PartialConfig& over);

struct ConfigPath {
  std::string path;
  bool directory = false;
};

// The command line of the agent, while it is parsed.
struct AgentFlags {
  PartialConfig config;
  // By option: what Serf complains of after the whole line has been parsed.
  std::array<std::string, all_options.size()> faults;
  std::vector<ConfigPath> files;  // -config-file and -config-dir in their order
};
void define_agent_flags(FlagSet& flags, AgentFlags& target);

struct ConfigError {
  enum class Kind : std::uint8_t {
    flags,   // the command line: the help should follow
    help,    // the help was asked for
    config,  // anything else, for the console
  };
  Kind kind = Kind::config;
  std::string text;
  std::vector<std::string> warnings = {};  // to be told before it
};
struct LoadedConfig {
  Config config;
  std::vector<std::string> warnings;
};
enum class LoadFor : std::uint8_t {
  start,
  reload,  // an unknown log level passes: the old one stays, everything else is taken over
};
// Parses the command line, reads the files, merges and checks.
std::expected<LoadedConfig, ConfigError> load_config(std::span<const std::string> arguments,
                                                     LoadFor purpose = LoadFor::start);
// The files alone, as `starling config check` reads them.
std::expected<LoadedConfig, std::string> load_config_files(const std::vector<ConfigPath>& paths);

// What the configuration says of the tags of the agent's own member: `tags`, or nothing where a
// file has them; and `detect`, unless `tags` has it.
Tags own_tags(const Config& config);

// What is wrong with a name where validate_node_names is on, in Serf's words.
std::optional<std::string> node_name_problem(std::string_view name);

// Sentence about a combination that cannot work, in Serf's words; raises intervals that are too
// short and adds a warning.
std::optional<std::string> check(Config& config, std::vector<std::string>& warnings,
                                 LoadFor purpose = LoadFor::start);

}  // namespace starling::agent
