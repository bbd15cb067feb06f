// The options that the agent and the library share: names, types, defaults and bounds.
//
// docs/reference/options.md describes them. Plain values and pure functions.
#pragma once

#include <array>
#include <expected>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/api/options.h"
#include "node/member/mirror/info.h"
#include "wire/label.h"

namespace starling::node {

inline constexpr int serf_protocol_min = 2, serf_protocol_max = 5;

struct Options {
  std::string node_name;
  member::Tags tags;
  std::string zone;    // see core/swim/tree_position.h
  std::string detect;  // see DetectTime
  std::string detect_others;
  std::vector<std::string> detect_exempt;
  std::string bind = "0.0.0.0";
  std::string advertise;
  // Empty only in a configuration layer that does not set them.
  std::optional<bool> key_queries = true;
  std::optional<bool> encrypt_verify_incoming = true;
  std::optional<bool> encrypt_verify_outgoing = true;
  std::string label;  // see LabelPolicy
  bool skip_inbound_label_check = false;
  bool disable_compression = false;
  std::optional<bool> serf_envelope = true;
  Duration replay_window = std::chrono::seconds(30);
  bool disable_streams = false;
  std::vector<std::string> start_join;
  std::vector<std::string> retry_join;
  Duration reconnect_interval = std::chrono::seconds(30);
  Duration reconnect_timeout = std::chrono::hours(24);
  Duration tombstone_timeout = std::chrono::hours(24);
  Duration dead_node_reclaim_time = std::chrono::seconds(1);
  Duration retry_interval = std::chrono::seconds(30);
  bool replay_on_join = false;
  bool disable_auto_rejoin = false;  // see JoinLoop
  std::string data_dir;
  bool rejoin_after_leave = false;
  std::string profile = "lan";
  int protocol = 5;
  Duration broadcast_timeout = std::chrono::seconds(5);  // raised for many hosted members
  int query_size_limit = 1024;
  int query_response_size_limit = 1024;
  int user_event_size_limit = 512;
  int packet_size = 0;  // bytes; 0: the engine's default
  bool disable_name_resolution = false;
  int members_max = 131'072;
  int streams_max = 64;
  int stream_buffer_bytes = 64 << 20;
  int sender_logs_max = 16'384;
  int broadcast_queue_bytes = 16 << 20;
  bool disable_coordinates = false;
  int coordinates_max = 0;         // 0: derived from members_max, see CapacityOptions
  int event_rate_limit = 0;        // bytes per second; 0: no limit
  int event_retention = 64 << 20;  // bytes
  Duration order_gap_time = std::chrono::seconds(30);  // see order::OrderOptions
  int order_retention = 16 << 20;                      // bytes
  std::vector<std::string> order_verified;             // topics
  int kv_keys_max = 4096;
  int kv_bytes_max = 1 << 20;
  Duration kv_tombstone_timeout = std::chrono::hours(24);
  // Zero: the value of the profile.
  Duration probe_interval{};
  Duration probe_timeout{};
  int suspicion_mult = 0;
  Duration gossip_interval{};
  int gossip_nodes = 0;
  Duration push_pull_interval{};
  Duration tcp_timeout{};
  // See node/cell.h.
  std::string cell;  // empty: a flat cluster. A host may replace "auto" with the assigned name.
  bool cell_serf = false;
  int cell_size = 1024;
  int backbone_port = 0;  // see backbone_port_of()
  std::vector<std::string> subscribe;
  int directory_rows_max = 1 << 21;
  int fleet_event_rate = 4'000'000;  // bytes per second
};

struct Bounds {
  // The range of an integer, or the maximum length of a string. A maximum of 0 disables the check.
  // With a minimum of 0, the value 0 lets the node choose.
  int min = 0, max = 0;
  bool zero_is_unset = false;  // for Serf's integers and durations: zero does not override
};
// Return why `value` is outside `bounds`, if it is. The text begins with `key`.
std::optional<std::string> bounds_error(std::string_view key, Bounds bounds, int value);
std::optional<std::string> bounds_error(std::string_view key, Bounds bounds, Duration value);
std::optional<std::string> bounds_error(std::string_view key, Bounds bounds,
                                        const std::string& value);

struct Option {
  std::string_view key;
  std::variant<bool Options::*, int Options::*, Duration Options::*, std::string Options::*,
               std::vector<std::string> Options::*, member::Tags Options::*,
               std::optional<bool> Options::*>
      member;
  Bounds bounds = {};
};

inline constexpr auto option_table = std::to_array<Option>({
    {"node_name", &Options::node_name},
    {"tags", &Options::tags},
    {"zone", &Options::zone},
    {"detect", &Options::detect},
    {"detect_others", &Options::detect_others},
    {"detect_exempt", &Options::detect_exempt},
    {"bind", &Options::bind},
    {"advertise", &Options::advertise},
    {"key_queries", &Options::key_queries},
    {"encrypt_verify_incoming", &Options::encrypt_verify_incoming},
    {"encrypt_verify_outgoing", &Options::encrypt_verify_outgoing},
    {"label", &Options::label, {.max = label_bytes_max}},
    {"skip_inbound_label_check", &Options::skip_inbound_label_check},
    {"disable_compression", &Options::disable_compression},
    {"serf_envelope", &Options::serf_envelope},
    {"replay_window", &Options::replay_window},
    {"disable_streams", &Options::disable_streams},
    {"start_join", &Options::start_join},
    {"retry_join", &Options::retry_join},
    {"reconnect_interval", &Options::reconnect_interval, {.zero_is_unset = true}},
    {"reconnect_timeout", &Options::reconnect_timeout, {.zero_is_unset = true}},
    {"tombstone_timeout", &Options::tombstone_timeout, {.zero_is_unset = true}},
    {"dead_node_reclaim_time", &Options::dead_node_reclaim_time},
    {"retry_interval", &Options::retry_interval, {.zero_is_unset = true}},
    {"replay_on_join", &Options::replay_on_join},
    {"disable_auto_rejoin", &Options::disable_auto_rejoin},
    {"data_dir", &Options::data_dir},
    {"rejoin_after_leave", &Options::rejoin_after_leave},
    {"profile", &Options::profile},
    {"protocol", &Options::protocol, {.zero_is_unset = true}},
    {"broadcast_timeout", &Options::broadcast_timeout, {.zero_is_unset = true}},
    {"query_size_limit", &Options::query_size_limit, {.zero_is_unset = true}},
    {"query_response_size_limit", &Options::query_response_size_limit, {.zero_is_unset = true}},
    {"user_event_size_limit", &Options::user_event_size_limit, {.zero_is_unset = true}},
    {"packet_size", &Options::packet_size},
    {"disable_name_resolution", &Options::disable_name_resolution},
    {"members_max", &Options::members_max, {.min = 1, .max = 1 << 24}},
    {"streams_max", &Options::streams_max, {.min = 4, .max = 4096}},
    {"stream_buffer_bytes", &Options::stream_buffer_bytes, {.min = 1 << 20, .max = 1 << 30}},
    {"sender_logs_max", &Options::sender_logs_max, {.min = 16, .max = 1 << 20}},
    {"broadcast_queue_bytes", &Options::broadcast_queue_bytes, {.min = 1 << 20, .max = 1 << 30}},
    {"disable_coordinates", &Options::disable_coordinates},
    {"coordinates_max", &Options::coordinates_max, {.max = 1 << 24}},
    {"event_rate_limit", &Options::event_rate_limit, {.min = 0, .max = 1'000'000'000}},
    {"event_retention", &Options::event_retention, {.min = 256 << 10, .max = 1 << 30}},
    {"order_gap_time", &Options::order_gap_time},
    {"order_retention", &Options::order_retention, {.min = 64 << 10, .max = 1 << 30}},
    {"order_verified", &Options::order_verified},
    {"kv_keys_max", &Options::kv_keys_max, {.min = 1, .max = 65'536}},
    // Remote writes can grow the store to twice this size, and a full listing must still fit into
    // one RPC response.
    {"kv_bytes_max", &Options::kv_bytes_max, {.min = 4 << 10, .max = 4 << 20}},
    {"kv_tombstone_timeout", &Options::kv_tombstone_timeout},
    {"probe_interval", &Options::probe_interval},
    {"probe_timeout", &Options::probe_timeout},
    {"suspicion_mult", &Options::suspicion_mult, {.max = 10}},
    {"gossip_interval", &Options::gossip_interval},
    {"gossip_nodes", &Options::gossip_nodes, {.max = 14}},
    {"push_pull_interval", &Options::push_pull_interval},
    {"tcp_timeout", &Options::tcp_timeout},
    {"cell", &Options::cell},
    {"cell_serf", &Options::cell_serf},
    {"cell_size", &Options::cell_size, {.min = 4, .max = 16'384}},
    {"backbone_port", &Options::backbone_port, {.max = 65'535}},
    {"subscribe", &Options::subscribe},
    {"directory_rows_max", &Options::directory_rows_max, {.min = 1, .max = 1 << 24}},
    {"fleet_event_rate", &Options::fleet_event_rate, {.min = 10'000, .max = 1'000'000'000}},
});

// Checks the syntax of the texts, and returns the first error. Moves a time that is out of range to
// its limit, as Serf does, and adds a line to `warnings`.
std::optional<std::string> normalize(Options& options, std::vector<std::string>& warnings);

// Converts normalized options, or returns why they are inconsistent. `label` replaces
// Options::label in a cell. The host adds the address, the keys, the tags and the entropy.
std::expected<EngineOptions, std::string> engine_options(const Options& options, std::string label);

// Returns the port of the backbone's engine, or 0 for any. Fails if the default exceeds 65535.
std::expected<std::uint16_t, std::string> backbone_port_of(const Options& options,
                                                           std::uint16_t gossip_port);

}  // namespace starling::node
