#include "lib/c/options.h"

#include <charconv>
#include <limits>

#include "node/member/base/durations.h"
#include "node/member/base/format.h"
#include "node/member/base/go_text.h"
#include "node/member/keys/key_change.h"

namespace starling::capi {
namespace {

using Error = std::string;

Error set(std::string& field, std::string_view text) {
  field = text;
  return {};
}

Error set(bool& field, std::string_view text) {
  field = text == "true";
  return field || text == "false" ? "" : "expected true or false";
}

Error set_inverted(bool& field, std::string_view text) {
  Error error = set(field, text);
  field = !field;
  return error;
}

template <std::unsigned_integral Number>
Error set(Number& field, std::string_view text, std::uint32_t lowest = 0) {
  // No option needs more, and sums of sizes cannot overflow.
  const auto highest = std::min<std::uint64_t>(std::numeric_limits<Number>::max(), INT32_MAX);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), field);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  if (whole && field >= lowest && field <= highest) return {};
  return member::format_text("expected an integer from {} to {}", lowest, highest);
}

Error set(Duration& field, std::string_view text) {
  const auto parsed = member::parse_duration(text);
  if (!parsed) return parsed.error();
  field = *parsed;
  const bool valid = field >= std::chrono::milliseconds(1) && field <= std::chrono::hours(8'760);
  return valid ? "" : "expected a duration from 1ms to 8760h";
}

Error set(DetectTime& field, std::string_view text) {
  field = detect_time_from(text).value_or(DetectTime());
  return field || text == "off" ? "" : "expected a duration such as 500ms, or off";
}

Error set_detect(Settings& settings, std::string_view text) {
  settings.option_tags[std::string(detect_tag)] = text;
  DetectTime parsed;
  return set(parsed, text);
}

Error set_profile(Settings& settings, std::string_view text) {
  const auto profile = profile_from(text);
  if (!profile) return "expected lan, wan or local";
  settings.engine.swim = SwimOptions::of(*profile);
  return {};
}

Error set_protocol(Settings& settings, std::string_view text) {
  EngineOptions& engine = settings.engine;
  engine.protocol = text == "memberlist" ? ClusterProtocol::memberlist : ClusterProtocol::serf;
  if (text == "memberlist" || text == "serf") return {};
  if (text.size() != 1 || text < "2" || text > "5") return "expected memberlist, serf, or 2 to 5";
  return set(engine.versions.delegate_current, text);
}

Error set_log_level(Settings& settings, std::string_view text) {
  const auto level = member::log_level_from(text);
  if (!level) return "expected trace, debug, info, warn or err";
  settings.log_level = *level;
  return {};
}

Error add_tag(Settings& settings, std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return "expected KEY=VALUE";
  return set(settings.tags[std::string(text.substr(0, equals))], text.substr(equals + 1));
}

Error add_detect_exempt(Settings& settings, std::string_view text) {
  if (!text.contains('=') || text.starts_with('=')) return "expected KEY=VALUE";
  return set(settings.engine.swim.detect_exempt.emplace_back(), text);
}

Error add_key(Settings& settings, std::string_view text) {
  const auto key = member::decode_key(text);
  if (!key) return key.error();
  const auto added = settings.engine.keyring.add(*key);
  return Error(added ? "" : to_text(added.error()));
}

Error set_sign_key(Settings& settings, std::string_view text) {
  auto key = Ed25519Key::from_secret(as_bytes(member::base64_decode(text).value_or("")));
  if (!key) return "expected 32 bytes in base64";
  settings.sign_key = std::make_shared<Ed25519Key>(std::move(*key));
  return {};
}

Error set_policy(Settings& settings, std::string_view text) {
  if (const auto policy = member::Policy::parse(text); !policy) return policy.error();
  settings.policy = text;
  return {};
}

// "profile" is first, because it resets the SWIM parameters.
constexpr Option table[] = {
    {"profile", set_profile},
    {"protocol", set_protocol},
    {"node_name", [](auto& s, auto v) { return set(s.engine.name, v); }},
    {"bind", [](auto& s, auto v) { return set(s.bind, v); }},
    {"advertise", [](auto& s, auto v) { return set(s.advertise, v); }},
    {"tags", add_tag},
    {"zone", [](auto& s, auto v) { return set(s.option_tags["zone"], v); }},
    {"detect", set_detect},
    {"detect_others", [](auto& s, auto v) { return set(s.engine.swim.detect_others, v); }},
    {"detect_exempt", add_detect_exempt},
    {"encrypt_key", add_key},
    {"encrypt_verify_incoming", [](auto& s, auto v) { return set(s.engine.verify_incoming, v); }},
    {"encrypt_verify_outgoing", [](auto& s, auto v) { return set(s.engine.verify_outgoing, v); }},
    {"key_queries", [](auto& s, auto v) { return set(s.key_queries, v); }},
    {"label", [](auto& s, auto v) { return set(s.engine.label, v); }},
    {"skip_inbound_label_check",
     [](auto& s, auto v) { return set(s.engine.skip_inbound_label_check, v); }},
    {"start_join", [](auto& s, auto v) { return set(s.start_join.emplace_back(), v); }},
    {"retry_join", [](auto& s, auto v) { return set(s.retry_join.emplace_back(), v); }},
    {"retry_interval", [](auto& s, auto v) { return set(s.retry_interval, v); }},
    {"replay_on_join", [](auto& s, auto v) { return set(s.replay_on_join, v); }},
    {"disable_auto_rejoin", [](auto& s, auto v) { return set_inverted(s.auto_rejoin, v); }},
    {"disable_name_resolution",
     [](auto& s, auto v) { return set_inverted(s.resolve_name_conflicts, v); }},
    {"disable_streams", [](auto& s, auto v) { return set_inverted(s.engine.swim.streams, v); }},
    {"serf_envelope", [](auto& s, auto v) { return set(s.engine.serf_envelope, v); }},
    {"replay_window", [](auto& s, auto v) { return set(s.engine.replay_window, v); }},
    {"disable_compression", [](auto& s, auto v) { return set_inverted(s.engine.compress, v); }},
    {"disable_coordinates",
     [](auto& s, auto v) { return set_inverted(s.engine.serf.coordinates, v); }},
    {"disable_grouped_sends", [](auto& s, auto v) { return set(s.engine.ungrouped, v); }},
    {"reserve_largest_rows",
     [](auto& s, auto v) { return set(s.engine.capacity.reserve_largest_rows, v); }},
    {"members_max", [](auto& s, auto v) { return set(s.engine.capacity.members_max, v); }},
    {"shards", [](auto& s, auto v) { return set(s.engine.shards, v); }},
    {"log_level", set_log_level},
    {"event_queue_bytes", [](auto& s, auto v) { return set(s.event_queue_bytes, v, 1u << 16); }},
    {"reconnect_interval",
     [](auto& s, auto v) { return set(s.engine.serf.reconnect_interval, v); }},
    {"reconnect_timeout", [](auto& s, auto v) { return set(s.engine.serf.reconnect_timeout, v); }},
    {"tombstone_timeout", [](auto& s, auto v) { return set(s.engine.serf.tombstone_timeout, v); }},
    {"broadcast_timeout", [](auto& s, auto v) { return set(s.engine.serf.broadcast_timeout, v); }},
    {"probe_interval", [](auto& s, auto v) { return set(s.engine.swim.probe_interval, v); }},
    {"probe_timeout", [](auto& s, auto v) { return set(s.engine.swim.probe_timeout, v); }},
    {"gossip_interval", [](auto& s, auto v) { return set(s.engine.swim.gossip_interval, v); }},
    {"gossip_nodes", [](auto& s, auto v) { return set(s.engine.swim.gossip_nodes, v); }},
    {"push_pull_interval",
     [](auto& s, auto v) { return set(s.engine.swim.push_pull_interval, v); }},
    {"suspicion_mult", [](auto& s, auto v) { return set(s.engine.swim.suspicion_mult, v); }},
    {"dead_node_reclaim_time",
     [](auto& s, auto v) { return set(s.engine.swim.dead_node_reclaim_time, v); }},
    {"tcp_timeout", [](auto& s, auto v) { return set(s.engine.swim.stream_timeout, v); }},
    {"udp_buffer_size",
     [](auto& s, auto v) {
       s.engine.swim.udp_excess_bytes = 0;
       return set(s.engine.swim.udp_buffer_bytes, v);
     }},
    {"query_size_limit", [](auto& s, auto v) { return set(s.engine.serf.query_bytes_max, v); }},
    {"query_response_size_limit",
     [](auto& s, auto v) { return set(s.engine.serf.query_response_bytes_max, v); }},
    {"user_event_size_limit",
     [](auto& s, auto v) { return set(s.engine.serf.user_event_bytes_max, v); }},
    {"message_size_limit", [](auto& s, auto v) { return set(s.engine.messages.bytes_max, v); }},
    {"event_rate_limit",
     [](auto& s, auto v) { return set(s.engine.events.bytes_per_second_max, v); }},
    {"event_retention", [](auto& s, auto v) { return set(s.engine.capacity.log_store_bytes, v); }},
    {"kv_keys_max", [](auto& s, auto v) { return set(s.kv.keys_max, v); }},
    {"kv_bytes_max", [](auto& s, auto v) { return set(s.kv.bytes_max, v); }},
    {"kv_tombstone_timeout", [](auto& s, auto v) { return set(s.kv.tombstone_lifetime, v); }},
    {"order_gap_time", [](auto& s, auto v) { return set(s.order_gap_time, v); }},
    {"order_retention", [](auto& s, auto v) { return set(s.order_retention, v); }},
    {"order_verified", [](auto& s, auto v) { return set(s.order_verified.emplace_back(), v); }},
    {"delegate_protocol_min",
     [](auto& s, auto v) { return set(s.engine.memberlist.delegate_min, v); }},
    {"delegate_protocol_max",
     [](auto& s, auto v) { return set(s.engine.memberlist.delegate_max, v); }},
    {"delegate_protocol_version",
     [](auto& s, auto v) { return set(s.engine.memberlist.delegate_current, v); }},
    {"policy", set_policy},
    {"sign_key", set_sign_key},
    {"sign_domain", [](auto& s, auto v) { return set(s.sign_domain, v); }},
};

}  // namespace

std::span<const Option> options() {
  return table;
}

}  // namespace starling::capi
