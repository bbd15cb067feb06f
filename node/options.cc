#include "node/options.h"

#include <algorithm>
#include <utility>

#include "core/event_gossip/event_gossip.h"
#include "core/serf/event_limits.h"
#include "node/kv/lww_map.h"
#include "node/member/base/durations.h"
#include "node/member/base/format.h"

namespace starling::node {
namespace {

// Validates a detection time. Unlike a time in a peer's tag, which is clamped, an out-of-range time
// in the local configuration is an error.
std::optional<std::string> validate_detect_option(std::string_view flag, const std::string& text) {
  if (text.empty() || text == "off") return std::nullopt;
  const std::string time = text.substr(0, text.find(','));
  const auto within = member::parse_duration(time);
  const bool possible =
      within && *within >= DetectTime::within_min && *within <= DetectTime::within_max;
  if (possible && detect_time_from(text)) return std::nullopt;
  return member::format_text(
      "{} must be off or a duration from 20ms to 1m, such as 500ms, 1s or 1s,dry-run; not {}", flag,
      text);
}

std::optional<std::string> limit_packet_size(const Options& config, EngineOptions& options) {
  if (config.packet_size == 0) return std::nullopt;
  // Any two sizes in this range are within the 256 bytes by which starling peers may differ.
  if (config.packet_size < 1200 || config.packet_size > 1452)
    return member::format_text("packet_size must be 1200 to 1452, not {}", config.packet_size);
  // As in memberlist, the engine counts neither the checksum nor the length of a ping.
  constexpr int uncounted_bytes = 7;
  constexpr int header_bytes = 64;  // including encryption, but not the label
  const int message_bytes = std::max(
      {config.query_size_limit, config.query_response_size_limit, int{sync_message_bytes_min}});
  const int space = config.packet_size - header_bytes - static_cast<int>(options.label.size());
  if (message_bytes > space) {
    return member::format_text(
        "packet_size={} leaves {} bytes for messages of up to {}; raise it, shorten the label, or "
        "lower query_size_limit and query_response_size_limit",
        config.packet_size, space, message_bytes);
  }
  options.swim.udp_buffer_bytes = static_cast<std::size_t>(config.packet_size - uncounted_bytes);
  options.swim.udp_excess_bytes = 0;
  return std::nullopt;
}

void override_profile(const Options& config, SwimOptions& swim) {
  const auto set = []<class Value>(Value& field, auto given) {
    if (given != decltype(given){}) field = static_cast<Value>(given);
  };
  set(swim.probe_interval, config.probe_interval);
  set(swim.probe_timeout, config.probe_timeout);
  set(swim.suspicion_mult, config.suspicion_mult);
  set(swim.gossip_interval, config.gossip_interval);
  set(swim.gossip_nodes, config.gossip_nodes);
  set(swim.push_pull_interval, config.push_pull_interval);
  set(swim.stream_timeout, config.tcp_timeout);
}

}  // namespace

std::optional<std::string> bounds_error(std::string_view key, Bounds bounds, int value) {
  if (bounds.max == 0 || (value >= bounds.min && value <= bounds.max)) return std::nullopt;
  return member::format_text("{} must be {} to {}{}, not {}", key, std::max(bounds.min, 1),
                             bounds.max, bounds.min == 0 ? ", or 0 for automatic" : "", value);
}

std::optional<std::string> bounds_error(std::string_view key, Bounds bounds, Duration value) {
  // A century added to any time does not overflow.
  if (value > std::chrono::hours(876'000))
    return member::format_text("{} must be at most 876000h", key);
  // Serf accepts a negative value for its own options, or raises it to a minimum.
  if (bounds.zero_is_unset || value == Duration::zero()) return std::nullopt;
  if (value < Duration::zero()) return member::format_text("{} must not be negative", key);
  if (value < std::chrono::milliseconds(1))
    return member::format_text("{} must be 0s or at least 1ms", key);
  return std::nullopt;
}

std::optional<std::string> bounds_error(std::string_view key, Bounds bounds,
                                        const std::string& value) {
  if (bounds.max == 0 || std::cmp_less_equal(value.size(), bounds.max)) return std::nullopt;
  return member::format_text("{} must have at most {} bytes, not {}", key, bounds.max,
                             value.size());
}

std::optional<std::string> normalize(Options& config, std::vector<std::string>& warnings) {
  if (auto error = validate_detect_option("-detect", config.detect)) return error;
  // An empty value would not override an earlier file.
  if (config.detect_others == "off") config.detect_others.clear();
  if (auto error = validate_detect_option("-detect-others", config.detect_others)) return error;
  for (const std::string& tag : config.detect_exempt) {
    if (!tag.contains('=') || tag.starts_with('='))
      return "-detect-exempt must be key=value, such as role=consul; not " + tag;
  }
  constexpr Duration shortest = std::chrono::seconds(1);
  if (config.retry_interval < shortest) {
    warnings.push_back("Warning: 'RetryInterval' is too low. Setting to 1s");
    config.retry_interval = shortest;
  }
  if (config.broadcast_timeout < shortest) {
    warnings.push_back("Warning: 'BroadcastTimeout' is too low. Setting to 1s");
    config.broadcast_timeout = shortest;
  }
  const Duration tombstones =
      std::clamp<Duration>(config.kv_tombstone_timeout, std::chrono::minutes(1), kv::lifetime_max);
  if (std::exchange(config.kv_tombstone_timeout, tombstones) != tombstones) {
    warnings.push_back("Warning: 'kv_tombstone_timeout' is out of range. Using the nearest limit");
  }
  if (!profile_from(config.profile)) return "Unknown profile: " + config.profile;
  return std::nullopt;
}

std::expected<EngineOptions, std::string> engine_options(const Options& config, std::string label) {
  if (config.protocol < serf_protocol_min || config.protocol > serf_protocol_max) {
    return std::unexpected(
        member::format_text("Protocol version '{}' too {}. Must be in range: [{}, {}]",
                            config.protocol, config.protocol < serf_protocol_min ? "low" : "high",
                            serf_protocol_min, serf_protocol_max));
  }
  if (config.user_event_size_limit > static_cast<int>(user_event_bytes_sane)) {
    return std::unexpected(member::format_text("user event size limit exceeds limit of {} bytes",
                                               user_event_bytes_sane));
  }
  EngineOptions options;
  options.label = std::move(label);
  options.name = config.node_name;
  options.serf_envelope = *config.serf_envelope;
  options.replay_window = config.replay_window;
  options.versions.delegate_current = static_cast<std::uint8_t>(config.protocol);
  options.compress = !config.disable_compression;
  options.verify_incoming = *config.encrypt_verify_incoming;
  options.verify_outgoing = *config.encrypt_verify_outgoing;
  options.skip_inbound_label_check = config.skip_inbound_label_check;
  options.swim = SwimOptions::of(*profile_from(config.profile));
  override_profile(config, options.swim);
  if (auto invalid = limit_packet_size(config, options)) return std::unexpected(*invalid);
  options.swim.dead_node_reclaim_time = config.dead_node_reclaim_time;
  options.swim.streams = !config.disable_streams;
  options.swim.detect_others = detect_time_from(config.detect_others).value_or(DetectTime());
  // A silence of five probe intervals is also the least that fails a member in Serf.
  options.swim.detect_default.within = std::clamp<Duration>(
      10 * options.swim.probe_interval, std::chrono::seconds(10), DetectTime::within_max);
  options.swim.detect_exempt = config.detect_exempt;
  options.capacity.members_max = static_cast<std::uint32_t>(config.members_max);
  options.capacity.streams_max = static_cast<std::uint32_t>(config.streams_max);
  options.capacity.stream_buffer_bytes = static_cast<std::size_t>(config.stream_buffer_bytes);
  options.capacity.logs_max = static_cast<std::uint32_t>(config.sender_logs_max);
  options.capacity.queue_slab_bytes = static_cast<std::size_t>(config.broadcast_queue_bytes);
  options.serf.reconnect_interval = config.reconnect_interval;
  options.serf.reconnect_timeout = config.reconnect_timeout;
  options.serf.tombstone_timeout = config.tombstone_timeout;
  options.serf.coordinates = !config.disable_coordinates;
  options.capacity.coordinates_max = static_cast<std::uint32_t>(config.coordinates_max);
  options.serf.query_bytes_max = static_cast<std::size_t>(config.query_size_limit);
  options.serf.query_response_bytes_max =
      static_cast<std::size_t>(config.query_response_size_limit);
  options.serf.user_event_bytes_max = static_cast<std::size_t>(config.user_event_size_limit);
  options.events.bytes_per_second_max = static_cast<std::uint64_t>(config.event_rate_limit);
  options.capacity.log_store_bytes = static_cast<std::size_t>(config.event_retention);
  options.serf.broadcast_timeout = config.broadcast_timeout;
  options.serf.ignore_old_events =
      !config.replay_on_join && !(config.start_join.empty() && config.retry_join.empty());
  return options;
}

std::expected<std::uint16_t, std::string> backbone_port_of(const Options& options,
                                                           std::uint16_t gossip_port) {
  int port = options.backbone_port;
  if (port == 0 && !options.bind.ends_with(":0")) port = gossip_port + 1000;
  if (port > UINT16_MAX) return std::unexpected("the gossip port is too high; set -backbone-port");
  return static_cast<std::uint16_t>(port);
}

}  // namespace starling::node
