#include "agent/host/engine_settings.h"

#include <algorithm>

#include <fmt/format.h>

#include "agent/base/text_file.h"
#include "agent/base/version.h"
#include "agent/config/keyring_file.h"
#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "agent/config/shard_choice.h"
#include "agent/config/tag_space.h"
#include "agent/config/tags_file.h"
#include "agent/host/hosting.h"
#include "core/event_gossip/event_gossip.h"
#include "core/serf/event_limits.h"
#include "core/swim/tree_position.h"
#include "io/environment.h"
#include "node/fleet/topology.h"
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

std::optional<std::string> limit_packet_size(const Config& config, EngineOptions& options) {
  if (config.packet_size == 0) return std::nullopt;
  // Any two sizes in this range are within the 256 bytes by which starling peers may differ.
  if (config.packet_size < 1200 || config.packet_size > 1452)
    return fmt::format("packet_size must be 1200 to 1452, not {}", config.packet_size);
  // As in memberlist, the engine counts neither the checksum nor the length of a ping.
  constexpr int uncounted_bytes = 7;
  constexpr int header_bytes = 64;  // including encryption, but not the label
  const int message_bytes = std::max(
      {config.query_size_limit, config.query_response_size_limit, int{event_list_bytes_max}});
  const int space = config.packet_size - header_bytes - static_cast<int>(options.label.size());
  if (message_bytes > space) {
    return fmt::format(
        "packet_size={} leaves {} bytes for messages of up to {}; raise it, shorten the label, or "
        "lower query_size_limit and query_response_size_limit",
        config.packet_size, space, message_bytes);
  }
  options.swim.udp_buffer_bytes = static_cast<std::size_t>(config.packet_size - uncounted_bytes);
  options.swim.udp_excess_bytes = 0;
  return std::nullopt;
}

}  // namespace

std::expected<std::optional<std::string>, std::string> read_policy_file(const Config& config) {
  if (config.policy_file.empty()) return std::nullopt;
  const auto text = read_text_file(config.policy_file);
  if (!text) return std::unexpected("policy_file: " + text.error());
  const auto policy = member::Policy::parse(*text);
  if (!policy) return std::unexpected("policy_file: " + policy.error());
  return *text;
}

std::expected<NamedFiles, std::string> read_named_files(const Config& config) {
  NamedFiles files{.tags = own_tags(config), .keyring = {}, .hosted = {}};
  if (!config.tags_file.empty()) {
    if (!config.tags.empty()) {
      return std::unexpected("Tags config not allowed while using tag files");
    }
    auto tags = read_tags_file(config.tags_file);
    if (!tags) return std::unexpected(tags.error());
    tags->merge(files.tags);  // on conflict the file's value wins
    files.tags = std::move(*tags);
  }
  if (!config.keyring_file.empty()) {
    auto keyring = read_keyring_file(config.keyring_file);
    if (!keyring) return std::unexpected(keyring.error());
    files.keyring = *keyring;
  }
  if (!config.kv_file.empty() && file_exists(config.kv_file)) {
    auto content = read_text_file(config.kv_file);
    if (!content) return std::unexpected("kv_file: " + content.error());
    auto map = kv::MapFile::read(std::move(*content));
    if (!map) {
      return std::unexpected("kv_file: " + config.kv_file + " is " + map.error() +
                             "; move the file aside to start without it");
    }
    files.map = std::move(*map);
  }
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
  // A check result is stale after a restart, so it is not stored. The only service tag stored is
  // that of a service that has no check and is down, because an operator set that state.
  for (const ServiceSpec& service : valid_services(config.services)) {
    const auto tag = tags.find(service_key(service));
    if (tag == tags.end()) continue;
    const auto state = service_of(tag->first, tag->second);
    if (service.check || !state || state->up) tags.erase(tag);
  }
  const auto detect = tags.find(std::string(detect_tag));
  if (detect != tags.end() && detect->second == own_detect_time(config)) tags.erase(detect);
  const auto zone = tags.find(std::string(zone_tag));
  if (zone != tags.end() && zone->second == config.zone) tags.erase(zone);
  if (!config.cell.empty()) tags.erase(fleet::cell_tag);
  return tags;
}

Incarnation clock_incarnation() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return incarnation_at(static_cast<std::uint64_t>(since_1970 / std::chrono::microseconds(1)));
}

Duration broadcast_timeout(const Config& config, std::size_t hosted) {
  return std::max(config.broadcast_timeout,
                  static_cast<std::int64_t>(hosted) * broadcast_per_hosted);
}

std::expected<EngineOptions, std::string> engine_options(const EngineInputs& in) {
  if (in.config.protocol < serf_protocol_min || in.config.protocol > serf_protocol_max) {
    return std::unexpected(fmt::format("Protocol version '{}' too {}. Must be in range: [{}, {}]",
                                       in.config.protocol,
                                       in.config.protocol < serf_protocol_min ? "low" : "high",
                                       serf_protocol_min, serf_protocol_max));
  }
  if (in.config.user_event_size_limit > static_cast<int>(user_event_bytes_sane)) {
    return std::unexpected(
        fmt::format("user event size limit exceeds limit of {} bytes", user_event_bytes_sane));
  }
  EngineOptions options;
  options.name = in.config.node_name;
  options.advertise = in.advertise;
  options.bind_port_or_zero = in.bind_port;
  options.seed = in.seed;
  options.clock_incarnation = in.clock_incarnation;
  options.entropy = in.entropy;
  options.environment = io::system_environment();
  options.serf_envelope = *in.config.serf_envelope;
  options.replay_window = in.config.replay_window;
  options.versions.delegate_current = static_cast<std::uint8_t>(in.config.protocol);
  options.compress = !in.config.disable_compression;
  options.ungrouped = in.config.io == "dpdk";
  options.verify_incoming = *in.config.encrypt_verify_incoming;
  options.verify_outgoing = *in.config.encrypt_verify_outgoing;
  options.keyring = in.files.keyring;
  if (!in.config.encrypt_key.empty()) {
    const auto key = decode_key(in.config.encrypt_key);
    if (!key) return std::unexpected(key.error());
    static_cast<void>(options.keyring.add(*key));
  }
  options.shards =
      shard_count(in.config.shards, in.config.shards == "auto" ? in.cores : 1).value_or(1);
  options.label = in.config.label;
  if (!in.config.cell.empty()) {
    const fleet::Labels labels =
        fleet::labels_of(in.config.label, {.cell = in.config.cell, .serf = in.config.cell_serf});
    options.label = labels.cell;
    options.fleet_label = labels.fleet;
  }
  options.skip_inbound_label_check = in.config.skip_inbound_label_check;
  options.swim = SwimOptions::of(*profile_from(in.config.profile));
  if (auto invalid = limit_packet_size(in.config, options)) return std::unexpected(*invalid);
  options.swim.dead_node_reclaim_time = in.config.dead_node_reclaim_time;
  options.swim.streams = !in.config.disable_streams;
  options.swim.detect_others = detect_time_from(in.config.detect_others).value_or(DetectTime());
  options.swim.detect_exempt = in.config.detect_exempt;
  options.capacity.members_max = static_cast<std::uint32_t>(in.config.members_max);
  options.capacity.reserve_largest_rows = true;
  options.capacity.streams_max = static_cast<std::uint32_t>(in.config.streams_max);
  options.capacity.logs_max = static_cast<std::uint32_t>(in.config.sender_logs_max);
  options.capacity.queue_slab_bytes = static_cast<std::size_t>(in.config.broadcast_queue_bytes);
  options.serf.broadcast_timeout = broadcast_timeout(in.config, in.files.hosted.size());
  options.serf.reconnect_interval = in.config.reconnect_interval;
  options.serf.reconnect_timeout = in.config.reconnect_timeout;
  options.serf.tombstone_timeout = in.config.tombstone_timeout;
  options.serf.coordinates = !in.config.disable_coordinates;
  options.capacity.coordinates_max = static_cast<std::uint32_t>(in.config.coordinates_max);
  if (in.earlier != nullptr) {
    const Recovered& earlier = *in.earlier;
    options.serf.member_clock = LamportTime{earlier.clock};
    options.serf.event_clock = LamportTime{earlier.event_clock};
    options.serf.query_clock = LamportTime{earlier.query_clock};
    // Do not deliver events and queries from the previous run again.
    options.serf.event_minimum = LamportTime{earlier.event_clock + 1};
    options.serf.query_minimum = LamportTime{earlier.query_clock + 1};
    options.earlier_incarnation = Incarnation{earlier.incarnation};
  }
  options.serf.query_bytes_max = static_cast<std::size_t>(in.config.query_size_limit);
  options.serf.query_response_bytes_max =
      static_cast<std::size_t>(in.config.query_response_size_limit);
  options.serf.user_event_bytes_max = static_cast<std::size_t>(in.config.user_event_size_limit);
  options.events.bytes_per_second_max = static_cast<std::uint64_t>(in.config.event_rate_limit);
  options.capacity.log_store_bytes = static_cast<std::size_t>(in.config.event_retention);

  if (!in.config.sequencer.empty()) {
    Tags later = in.files.tags;
    later[order::sequencer_tag] = in.config.sequencer;
    later[order::since_tag] = "1700000000000000";
    if (!in.config.sequencer_key.empty())
      later[member::sequencer_proof_tag] = std::string(member::sequencer_proof_bytes, 'x');
    const auto fits = fit_tags(later, in.config);
    if (!fits) return std::unexpected(fits.error());
  }
  auto fitted = fit_tags(in.files.tags, in.config);
  if (!fitted) return std::unexpected(fitted.error());
  options.meta = std::move(fitted->meta);
  if (auto invalid = add_hosted(in, options)) return std::unexpected(*invalid);
  return options;
}

}  // namespace starling::agent
