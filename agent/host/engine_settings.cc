#include "agent/host/engine_settings.h"

#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/base/random_seed.h"
#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "agent/config/setup.h"
#include "agent/config/shard_choice.h"
#include "agent/config/tag_space.h"
#include "agent/handlers/saved_runs.h"
#include "agent/host/hosting.h"
#include "core/swim/tree_position.h"
#include "io/environment.h"
#include "io/errno_text.h"
#include "io/storage/state_files.h"
#include "io/storage/text_file.h"
#include "node/cell.h"
#include "node/member/keys/key_change.h"
#include "node/member/mirror/tag_text.h"
#include "node/member/services/order_policy.h"
#include "node/order/host.h"

namespace starling::agent {
namespace {

// The broadcast time to allow per hosted member. Gossip sends about 150 leave messages per second
// (1400 bytes every 200 ms) to each of three peers, 450 in total. In a cluster of thousands each
// message is sent 16 times, so one member's leave takes 16 / 450 s.
constexpr Duration broadcast_per_hosted = std::chrono::milliseconds(40);

std::optional<std::string> add_hosted(const EngineInputs& in, EngineOptions& options) {
  const std::size_t count = in.files.hosted.size() + 1;  // includes the local member
  const std::size_t hosted_max =
      in.config.hosted_max > 0 ? static_cast<std::size_t>(in.config.hosted_max)
                               : std::max(options.capacity.hosted_max + std::size_t{0}, 2 * count);
  const auto too_many = [&](std::string_view bound, std::size_t limit) {
    return fmt::format("{}={} is too small for {} hosted members plus the local member", bound,
                       limit, count - 1);
  };
  if (count > hosted_max) return too_many("hosted_max", hosted_max);
  if (count > options.capacity.members_max) {
    return too_many("members_max", options.capacity.members_max);
  }
  options.capacity.hosted_max =
      static_cast<std::uint32_t>(std::min(hosted_max, hosted_members_max + 1));
  auto hosted = hosted_options(in.files.hosted, {.own_name = options.name,
                                                 .own_advertise = options.advertise,
                                                 .protocol = options.versions.delegate_current});
  if (!hosted) return hosted.error();
  options.hosted = std::move(*hosted);
  return std::nullopt;
}

}  // namespace

std::expected<std::optional<std::string>, std::string> read_policy_file(const Config& config) {
  if (config.policy_file.empty()) return std::nullopt;
  const auto text = io::read_text_file(config.policy_file);
  if (!text) return std::unexpected("policy_file: " + text.error());
  const auto policy = member::Policy::parse(*text);
  if (!policy) return std::unexpected("policy_file: " + policy.error());
  return *text;
}

io::StatePaths state_paths(const Config& config) {
  io::StatePaths paths = io::in_data_directory(config.data_dir, {.snapshot = config.snapshot_path,
                                                                 .keyring = config.keyring_file,
                                                                 .tags = config.tags_file,
                                                                 .kv = config.kv_file});
  if (paths.snapshot == "/dev/null") paths.snapshot.clear();
  return paths;
}

std::string report_file_path(const Config& config) {
  return config.data_dir.empty() ? "" : config.data_dir + "/checks";
}

std::expected<NamedFiles, std::string> read_named_files(const Config& config) {
  // Serf's files have their own formats and errors.
  io::StatePaths paths = state_paths(config);
  if (!config.tags_file.empty()) paths.tags.clear();
  const bool needs_keyring =
      !config.keyring_file.empty() && !config.bootstrap && config.join_token.empty();
  if (needs_keyring) paths.keyring.clear();
  auto saved = io::read_state_files(paths);
  if (!saved) return std::unexpected(saved.error());
  NamedFiles files{.tags = saved->tags.applied_to(own_tags(config)),
                   .keyring = saved->keyring,
                   .hosted = {},
                   .map = std::move(saved->kv),
                   .runtime_tags = saved->tags,
                   .reports = io::read_text_file(report_file_path(config)).value_or("")};
  if (io::file_exists(paths.handlers)) {
    auto content = io::read_text_file(paths.handlers, SIZE_MAX);
    if (!content) return std::unexpected("data_dir: " + content.error());
    if (const auto runs = read_message<SavedRuns>(as_bytes(*content)); !runs) {
      return std::unexpected(
          fmt::format("data_dir: {} is damaged at byte {}; move the file aside to start without it",
                      paths.handlers, runs.error().offset));
    }
    files.handlers = std::move(*content);
  }
  if (!config.tags_file.empty()) {
    if (!config.tags.empty()) {
      return std::unexpected("Tags config not allowed while using tag files");
    }
    auto tags = io::read_tags_file(config.tags_file);
    if (!tags) return std::unexpected(tags.error());
    tags->merge(files.tags);  // on conflict the file's value wins
    files.tags = std::move(*tags);
  }
  if (needs_keyring) {
    auto keyring = io::read_keyring_file(config.keyring_file);
    if (!keyring) return std::unexpected(keyring.error());
    files.keyring = *keyring;
  }
  const auto keys = setup_keys(config, files.keyring);
  if (!keys) return std::unexpected(keys.error());
  files.keyring = *keys;
  auto policy = read_policy_file(config);
  if (!policy) return std::unexpected(policy.error());
  files.policy = std::move(*policy);
  if (config.host_members.empty()) return files;
  auto hosted = read_hosted_members(config.host_members);
  if (!hosted) return std::unexpected("host_members: " + hosted.error());
  files.hosted = std::move(*hosted);
  for (const HostedSpec& member : files.hosted) {
    if (!config.validate_node_names) break;
    if (auto invalid = validate_node_name(member.name)) return std::unexpected(*invalid);
  }
  return files;
}

Tags tags_for_file(Tags tags, const Config& config) {
  if (!config.sequencer.empty()) {
    tags.erase(order::sequencer_tag);
    tags.erase(order::since_tag);
    tags.erase(member::sequencer_proof_tag);
  }
  const auto detect = tags.find(std::string(detect_tag));
  if (detect != tags.end() && detect->second == own_detect_time(config)) tags.erase(detect);
  const auto zone = tags.find(std::string(zone_tag));
  if (zone != tags.end() && zone->second == config.zone) tags.erase(zone);
  if (!config.cell.empty()) tags.erase(fleet::cell_tag);
  return tags;
}

node::RuntimeTags runtime_tags(const Tags& tags, Tags configured, const Config& config) {
  if (!config.cell.empty()) configured.erase(fleet::cell_tag);
  Tags current = tags_for_file(tags, config);
  for (const auto& [key, value] : configured) {
    if (tags.contains(key)) current.try_emplace(key, value);  // a generated value is no change
  }
  return {std::move(configured), std::move(current)};
}

Incarnation clock_incarnation() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return incarnation_at(static_cast<std::uint64_t>(since_1970 / std::chrono::microseconds(1)));
}

std::expected<void, std::string> begin_run(EngineOptions& options) {
  if (::getentropy(options.entropy.data(), options.entropy.size()) != 0)
    return std::unexpected("getentropy failed: " + io::errno_text(errno));
  options.seed = random_seed();
  options.clock_incarnation = clock_incarnation();
  return {};
}

Duration broadcast_timeout(const Config& config, std::size_t hosted) {
  return std::max(config.broadcast_timeout,
                  static_cast<std::int64_t>(hosted) * broadcast_per_hosted);
}

std::expected<EngineOptions, std::string> engine_options(const EngineInputs& in) {
  auto common = node::engine_options(in.config, in.config.label);
  if (!common) return common;
  EngineOptions options = std::move(*common);
  if (!in.config.cell.empty()) fleet::adapt_to_cell(node::fleet_options_of(in.config), options);
  options.advertise = in.advertise;
  options.bind_port_or_zero = in.bind_port;
  if (const auto drawn = begin_run(options); !drawn) return std::unexpected(drawn.error());
  options.environment = io::system_environment();
  options.ungrouped = in.config.io == "dpdk";
  options.keyring = in.files.keyring;
  if (!in.config.encrypt_key.empty() && options.keyring.empty()) {
    const auto key = decode_key(in.config.encrypt_key);
    if (!key) return std::unexpected(key.error());
    static_cast<void>(options.keyring.add(*key));
  }
  options.shards =
      shard_count(in.config.shards, in.config.shards == "auto" ? in.cores : 1).value_or(1);
  options.capacity.reserve_largest_rows = true;
  options.serf.gossiped_events_per_second_max =
      static_cast<std::uint32_t>(in.config.event_gossip_rate);
  options.serf.broadcast_timeout = broadcast_timeout(in.config, in.files.hosted.size());
  if (in.earlier != nullptr) restore(*in.earlier, options);

  if (!in.config.sequencer.empty()) {
    Tags later = in.files.tags;
    later[order::sequencer_tag] = in.config.sequencer;
    later[order::since_tag] = "1700000000000000";
    if (!in.config.sequencer_key.empty())
      later[member::sequencer_proof_tag] = std::string(member::sequencer_proof_bytes, 'x');
    const auto fits = publish_tags(later, initial_states(in.config), in.config);
    if (!fits) return std::unexpected(fits.error());
  }
  auto fitted = publish_tags(in.files.tags, initial_states(in.config), in.config);
  if (!fitted && in.files.runtime_tags.current != in.files.runtime_tags.configured)
    return std::unexpected(fitted.error() + "; to drop the tags set at run time, remove " +
                           state_paths(in.config).tags);
  if (!fitted) return std::unexpected(fitted.error());
  options.meta = std::move(fitted->meta);
  if (auto invalid = add_hosted(in, options)) return std::unexpected(*invalid);
  return options;
}

}  // namespace starling::agent
