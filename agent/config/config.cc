#include "agent/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "agent/base/go_text.h"
#include "agent/config/event_rules.h"
#include "agent/config/file.h"
#include "agent/config/listen_socket.h"
#include "agent/config/services.h"
#include "agent/config/shard_choice.h"
#include "agent/events/filter.h"
#include "agent/log/log.h"
#include "agent/log/syslog.h"
#include "agent/members/service_tag.h"
#include "core/api/options.h"
#include "core/node/node_view.h"
#include "core/swim/detect_time.h"

namespace starling::agent {

void merge(Config& config, const PartialConfig& over) {
  for (const Option& option : all_options) merge(option, config, over.values);
}

void define_agent_flags(FlagSet& flags, AgentFlags& target) {
  const auto path = [&target](bool directory) {
    return [&target, directory](std::string_view value) {
      target.files.push_back({std::string(value), directory});
      return std::optional<std::string>();
    };
  };
  flags.custom({"config-file", "path", "JSON configuration; may be repeated."}, path(false));
  flags.custom({"config-dir", "path", "Every *.json in this directory, by name."}, path(true));
  for (std::size_t i = 0; i < all_options.size(); ++i) {
    if (all_options[i].flag.name.empty()) continue;
    define_flag(all_options[i], flags, target.config.values, target.faults[i]);
  }
}

Tags own_tags(const Config& config) {
  Tags tags = config.tags_file.empty() ? config.tags : Tags();
  if (!config.detect.empty()) tags.try_emplace(std::string(detect_tag), config.detect);
  tags.merge(service_tags(config.services));
  // A check goes before a configured tag.
  for (const std::string& text : config.services) {
    const auto service = read_service(text);
    if (service && service->check) tags[service_key(*service)] = service_value(*service, false);
  }
  return tags;
}

std::optional<std::string> node_name_problem(std::string_view name) {
  const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '.'; };
  if (!std::ranges::all_of(name, fits)) {
    return fmt::format(
        "Node name contains invalid characters {} , Valid characters include all alpha-numerics "
        "and dashes and '.'",
        name);
  }
  if (name.size() > 128) {
    return fmt::format("Node name is {} characters. Valid length is between 1 and 128 characters",
                       name.size());
  }
  return std::nullopt;
}

namespace {

void correct(Config& config, std::vector<std::string>& warnings) {
  constexpr Duration shortest = std::chrono::seconds(1);
  if (!config.role.empty()) {
    warnings.push_back("Deprecation warning: 'Role' has been replaced with 'Tags'");
    config.tags["role"] = config.role;
  }
  if (config.retry_interval < shortest) {
    warnings.push_back("Warning: 'RetryInterval' is too low. Setting to 1s");
    config.retry_interval = shortest;
  }
  if (config.broadcast_timeout < shortest) {
    warnings.push_back("Warning: 'BroadcastTimeout' is too low. Setting to 1s");
    config.broadcast_timeout = shortest;
  }
  if (config.rejoin_after_leave && config.snapshot_path.empty()) {
    warnings.push_back("Warning: 'RejoinAfterLeave' enabled without snapshot file");
  }
  if (!config.journal.empty() && config.sequencer.empty()) {
    warnings.push_back("Warning: -journal has no effect without -sequencer");
  }
  if (config.sequencer.contains('*')) {
    warnings.push_back("Warning: * is no wildcard in -sequencer: say how topics begin, or all");
  }
}

// The domain must leave room for what stands before it.
std::optional<std::string> dns_problem(Config& config) {
  constexpr std::size_t domain_bytes_max = 150;
  config.dns_domain = to_lower(config.dns_domain);
  bool valid = config.dns_domain.size() <= domain_bytes_max;
  for (const std::string& label : split(config.dns_domain, '.')) {
    valid = valid && can_name_service(label);
  }
  if (!valid) return "dns_domain must be a name such as starling or cluster.example";
  if (config.dns_ttl > std::chrono::hours(24)) return "dns_ttl must be a day at most";
  return std::nullopt;
}

// Members take others' times for the nearest that is possible; one's own is a mistake to be told.
std::optional<std::string> detect_problem(std::string_view flag, std::string& text) {
  if (text == "off") text.clear();  // an empty text would not override an earlier file
  if (text.empty()) return std::nullopt;
  const std::string time = text.substr(0, text.find(','));
  const auto within = parse_duration(time);
  const bool possible = within && *within >= DetectTime::least && *within <= DetectTime::most;
  if (possible && detect_time_from(text)) return std::nullopt;
  return fmt::format("{} must be off or a time from 20ms to 1m, as 500ms, 1s or 1s,trial; not {}",
                     flag, text);
}

}  // namespace

std::optional<std::string> check(Config& config, std::vector<std::string>& warnings,
                                 LoadFor purpose) {
  for (const std::string& handler : config.event_handlers) {
    if (const auto scripts = parse_event_script(handler); !scripts) return scripts.error();
  }
  for (const std::string& line : config.event_gossip) {
    if (const auto rule = parse_event_rule(line); !rule) return rule.error();
  }
  if (const auto services = read_services(config.services); !services) return services.error();
  if (auto problem = dns_problem(config)) return problem;
  if (auto problem = detect_problem("-detect", config.detect)) return problem;
  if (auto problem = detect_problem("-detect-others", config.detect_others)) return problem;
  if (!config.sequencer.empty() && config.journal.empty()) {
    return "A sequencer needs a journal: a directory, or etcd:http://HOST:PORT";
  }
  if (config.journal.contains("://") && !config.journal.starts_with("etcd:http")) {
    return "-journal must be a directory, or etcd:http://HOST:PORT; not " + config.journal;
  }
  std::vector<std::string> keys = config.order_public_keys;
  if (!config.sequencer_key.empty()) keys.push_back(config.sequencer_key);
  for (const std::string& key : keys) {
    const auto raw = base64_decode(key);
    if (!raw || raw->size() != 32) return "A key of a sequencer is 32 bytes in base64";
  }
  correct(config, warnings);
  if (!log_level_from(config.log_level) && purpose == LoadFor::start) {
    return "Invalid log level: " + to_upper(config.log_level) +
           ". Valid log levels are: [TRACE DEBUG INFO WARN ERR]";
  }
  if (!config.encrypt_key.empty()) {
    const auto raw = base64_decode(config.encrypt_key);
    if (!raw) return "Invalid encryption key: " + raw.error();
    if (!config.keyring_file.empty()) return "Encryption key not allowed while using a keyring";
  }
  if (config.validate_node_names && !config.node_name.empty()) {
    if (auto problem = node_name_problem(config.node_name)) return problem;
  }
  if (config.enable_syslog && !syslog_facility_from(config.syslog_facility)) {
    return "Syslog setup failed: invalid syslog facility: " + config.syslog_facility;
  }
  if (!config.mdns_interface.empty() && config.mdns_disable_ipv4 && config.mdns_disable_ipv6) {
    return "Invalid mDNS configuration: both IPv4 and IPv6 are disabled";
  }
  if (!profile_from(config.profile)) return "Unknown profile: " + config.profile;
  for (const Option& option : all_options) {
    if (auto problem = out_of_bounds(option, config)) return problem;
  }
  if (!shard_count(config.shards, 1)) {
    return "-shards must be a number from 1 to " + std::to_string(shards_max) +
           ", or auto: " + config.shards;
  }
  if (!config.dpdk_args.empty() && config.io != "dpdk") return "-dpdk-args goes with -io=dpdk only";
  if (!socket_mode_from(config.rpc_socket_mode)) {
    return "rpc_socket_mode must be like 0660, not " + config.rpc_socket_mode;
  }
  return std::nullopt;
}

namespace {

std::expected<LoadedConfig, ConfigError> load(const std::vector<ConfigPath>& paths,
                                              const PartialConfig* flags, LoadFor purpose) {
  const auto files = read_config_files(paths);
  if (!files) return std::unexpected(ConfigError{.text = files.error()});
  LoadedConfig loaded;
  for (const PartialConfig& file : *files) merge(loaded.config, file);
  if (flags != nullptr) merge(loaded.config, *flags);
  if (const auto fault = check(loaded.config, loaded.warnings, purpose)) {
    return std::unexpected(ConfigError{.text = *fault, .warnings = std::move(loaded.warnings)});
  }
  return loaded;
}

}  // namespace

std::expected<LoadedConfig, ConfigError> load_config(std::span<const std::string> arguments,
                                                     LoadFor purpose) {
  using Kind = ConfigError::Kind;
  AgentFlags target;
  FlagSet flags;
  define_agent_flags(flags, target);
  const auto positional = flags.parse(arguments);
  if (!positional) {
    const FlagError& error = positional.error();
    return std::unexpected(
        ConfigError{.kind = error.help_wanted ? Kind::help : Kind::flags, .text = error.text});
  }
  const auto wrong = [](const std::string& text) {
    return std::unexpected(ConfigError{.text = text});
  };

  for (const std::string& fault : target.faults) {
    if (!fault.empty()) return wrong("Error: " + fault);
  }
  auto loaded = load(target.files, &target.config, purpose);
  // Serf starts all the same, and says nothing. The words are not shown: one may be a key.
  if (loaded && !positional->empty()) {
    loaded->warnings.push_back(
        fmt::format("Warning: argument {} is no flag: it is ignored, and so is all behind it",
                    arguments.size() - positional->size() + 1));
  }
  return loaded;
}

std::expected<LoadedConfig, std::string> load_config_files(const std::vector<ConfigPath>& paths) {
  auto loaded = load(paths, nullptr, LoadFor::start);
  if (!loaded) return std::unexpected(loaded.error().text);
  return std::move(*loaded);
}

}  // namespace starling::agent
