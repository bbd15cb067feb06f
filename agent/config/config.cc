#include "agent/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "agent/base/dns/addresses.h"
#include "agent/base/listen_socket.h"
#include "agent/base/log/log.h"
#include "agent/base/log/syslog.h"
#include "agent/config/event_rules.h"
#include "agent/config/file.h"
#include "agent/config/join_token.h"
#include "agent/config/journal_options.h"
#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "agent/config/setup.h"
#include "agent/config/shard_choice.h"
#include "agent/handlers/filter.h"
#include "core/api/options.h"
#include "core/state/node_view.h"
#include "core/swim/detect_time.h"
#include "core/swim/tree_position.h"
#include "node/cell.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

void merge(Config& config, const PartialConfig& over) {
  for (const Option& option : all_options) merge(option, config, over.values);
}

void define_file_flags(FlagSet& flags, AgentFlags& target) {
  const auto path = [&target](bool directory) {
    return [&target, directory](std::string_view value) {
      target.files.push_back({std::string(value), directory});
      return std::optional<std::string>();
    };
  };
  flags.custom({"config-file", "path", "JSON configuration file. May be repeated."}, path(false));
  flags.custom({"config-dir", "path",
                "Directory whose *.json files are read as configuration,\n"
                "in order of name. May be repeated."},
               path(true));
}

void define_agent_flags(FlagSet& flags, AgentFlags& target) {
  define_file_flags(flags, target);
  for (std::size_t i = 0; i < all_options.size(); ++i) {
    if (all_options[i].flag.name.empty()) continue;
    define_flag(all_options[i], flags, target.config.values, target.faults[i]);
  }
}

std::string own_detect_time(const Config& config) {
  // A standby takes over when the failure detector reports the leader as failed.
  return config.detect.empty() && config.journal.starts_with("etcd:") ? "1s" : config.detect;
}

Tags own_tags(const Config& config) {
  Tags tags = config.tags_file.empty() ? config.tags : Tags();
  if (const std::string detect = own_detect_time(config); !detect.empty()) {
    tags.try_emplace(std::string(detect_tag), detect);
  }
  if (!config.zone.empty()) tags.try_emplace(std::string(zone_tag), config.zone);
  if (!config.cell.empty()) tags[fleet::cell_tag] = config.cell;
  return tags;
}

std::vector<ServiceSpec> configured_services(const Config& config) {
  return read_services(config.services, config.checks).value_or(std::vector<ServiceSpec>());
}

std::optional<std::string> validate_node_name(std::string_view name) {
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

void warn_of_useless_options(const Config& config, std::vector<std::string>& warnings) {
  if (config.rejoin_after_leave && config.snapshot_path.empty() && config.data_dir.empty()) {
    warnings.push_back("Warning: 'RejoinAfterLeave' enabled without snapshot file");
  }
  if (config.sequencer.contains('*')) {
    warnings.push_back(
        "Warning: -sequencer does not support wildcards; use topic prefixes or 'all'");
  }
}

// Lowercases dns_domain, then validates it and dns_ttl. The domain's length limit leaves space for
// the labels that precede it in a DNS name.
std::optional<std::string> validate_dns_options(Config& config) {
  constexpr std::size_t domain_bytes_max = 150;
  config.dns_domain = to_lower(config.dns_domain);
  bool valid = config.dns_domain.size() <= domain_bytes_max;
  for (const std::string& label : split(config.dns_domain, '.')) {
    valid = valid && is_valid_service_name(label);
  }
  if (!valid) return "dns_domain must be a name such as starling or cluster.example";
  if (config.dns_ttl > std::chrono::hours(24)) return "dns_ttl must be at most 24h";
  return std::nullopt;
}

std::optional<std::string> validate_join_options(const Config& config) {
  if (std::ranges::any_of(config.start_join, looks_like_join_token) ||
      std::ranges::any_of(config.retry_join, looks_like_join_token))
    return "A join token is not an address; use the key join_token";
  for (const std::string& entry : config.start_join) {
    if (const auto error = validate_join_entry(entry)) return "Invalid start_join entry " + *error;
  }
  for (const std::string& entry : config.retry_join) {
    if (const auto error = validate_join_entry(entry)) return "Invalid retry_join entry " + *error;
  }
  return std::nullopt;
}

std::optional<std::string> validate_cell_options(const Config& config) {
  if (config.cell.empty()) {
    if (!config.cell_serf && config.view != "all" && config.subscribe.empty()) return std::nullopt;
    return "-cell-serf, -view all and -subscribe require -cell";
  }
  if (auto error = node::cell_options_error(config)) return error;
  if (config.cell == "auto" && !config.discover.empty())
    return "-cell auto cannot use -discover; use -retry-join";
  if (config.subscribe.size() * (2 + config.service_tags.size()) > 256)
    return "-subscribe is given too often; use -view all";
  return std::nullopt;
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
  if (auto error = validate_services(config.services, config.checks)) return error;
  if (auto error = validate_cell_options(config)) return error;
  if (auto error = validate_dns_options(config)) return error;
  if (!config.sequencer.empty() && config.journal.empty() && !config.data_dir.empty())
    config.journal = config.data_dir + "/journal";
  if (auto error = check_journal_options(config, warnings)) return error;
  if (auto error = validate_join_options(config)) return error;
  if (!config.sequencer_key.empty()) {
    const auto raw = base64_decode(config.sequencer_key);
    if (!raw || raw->size() != 32) return "A sequencer key must be 32 bytes, base64-encoded";
  }
  if (!config.role.empty()) {
    warnings.push_back("Deprecation warning: 'Role' has been replaced with 'Tags'");
    config.tags["role"] = config.role;
  }
  const std::optional<std::string> invalid = node::normalize(config, warnings);
  warn_of_useless_options(config, warnings);  // Serf prints its warnings before the error
  if (invalid) return invalid;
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
    if (auto error = validate_node_name(config.node_name)) return error;
  }
  if (config.enable_syslog && !syslog_facility_from(config.syslog_facility)) {
    return "Syslog setup failed: invalid syslog facility: " + config.syslog_facility;
  }
  if (!config.mdns_interface.empty() && config.mdns_disable_ipv4 && config.mdns_disable_ipv6) {
    return "Invalid mDNS configuration: both IPv4 and IPv6 are disabled";
  }
  for (const Option& option : all_options) {
    if (auto error = out_of_bounds(option, config)) return error;
  }
  if (!shard_count(config.shards, 1)) {
    return "-shards must be a number from 1 to " + std::to_string(shards_max) +
           ", or auto: " + config.shards;
  }
  if (!config.dpdk_args.empty() && config.io != "dpdk") return "-dpdk-args requires -io=dpdk";
  if (!config.dpdk_device.empty() && config.io != "dpdk") return "-dpdk-device requires -io=dpdk";
  if (config.dpdk_vlan != 0 && config.io != "dpdk") return "-dpdk-vlan requires -io=dpdk";
  if (!socket_mode_from(config.rpc_socket_mode)) {
    return "rpc_socket_mode must be an octal mode such as 0660, not " + config.rpc_socket_mode;
  }
  return std::nullopt;
}

namespace {

std::expected<LoadedConfig, ConfigError> load(const std::vector<ConfigPath>& paths,
                                              const PartialConfig* flags, LoadFor purpose) {
  const auto files = read_config_files(paths);
  if (!files) return std::unexpected(ConfigError{.text = files.error()});
  const auto merged = [&](Config config) {
    for (const PartialConfig& file : *files) merge(config, file);
    if (flags != nullptr) merge(config, *flags);
    return config;
  };
  const Config given = merged({});
  const auto defaults = setup_defaults(given);
  if (!defaults)
    return std::unexpected(ConfigError{.text = defaults.error(), .log_json = given.log_json});
  LoadedConfig loaded{merged(*defaults), {}};
  for (std::string* address : {&loaded.config.http_addr, &loaded.config.dns_addr}) {
    if (*address == "off") address->clear();
  }
  if (const auto fault = check(loaded.config, loaded.warnings, purpose)) {
    return std::unexpected(ConfigError{.text = *fault,
                                       .warnings = std::move(loaded.warnings),
                                       .log_json = loaded.config.log_json});
  }
  return loaded;
}

}  // namespace

std::expected<LoadedConfig, ConfigError> load_config(std::span<const std::string> arguments,
                                                     LoadFor purpose, FlagSet::Syntax syntax) {
  using Kind = ConfigError::Kind;
  AgentFlags target;
  FlagSet flags;
  define_agent_flags(flags, target);
  const auto positional = flags.parse(arguments, syntax);
  const auto fail = [&](ConfigError failure) {
    failure.log_json = failure.log_json || target.config.values.log_json;
    return std::unexpected(std::move(failure));
  };
  if (std::ranges::any_of(arguments, looks_like_join_token))
    return fail({.text = "Every user can read the command line; pass the join token in "
                         "STARLING_JOIN_TOKEN or with -join-token-file"});
  if (flags.given("join-token-file") && flags.value("join-token-file") == "")
    return fail({.text = "-join-token-file is empty"});
  if (!positional) {
    const FlagError& error = positional.error();
    return fail(
        ConfigError{.kind = error.help_requested ? Kind::help : Kind::flags, .text = error.text});
  }
  if (syntax != FlagSet::Syntax::go && !positional->empty())
    return fail({.kind = Kind::flags,
                 .text = "agent takes no arguments; repeat a flag for each of its values"});

  for (const std::string& fault : target.faults) {
    if (!fault.empty()) return fail(ConfigError{.text = "Error: " + fault});
  }
  auto loaded = load(target.files, &target.config, purpose);
  if (!loaded) return fail(loaded.error());
  // Serf silently ignores positional arguments. The warning gives only the position, because the
  // argument may be a secret key.
  if (!positional->empty()) {
    loaded->warnings.push_back(
        fmt::format("Warning: argument {} is not a flag; ignoring it and all later arguments",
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
