// The configuration of a simulated cluster, and the settings that it implies for each node.
#pragma once

#include <functional>
#include <string>

#include "core/api/options.h"
#include "node/member/mirror/info.h"
#include "sim/world/links.h"

namespace starling::sim {

struct WorldOptions {
  std::uint64_t seed = 1;
  std::size_t nodes = 5;
  bool backbones = false;  // node i has the port of node `nodes` + i for a second engine
  SwimOptions swim;
  SerfOptions serf;
  LatencyModel latency;
  bool encrypted = false;
  bool compress = true;
  std::string label;
  std::uint32_t shards = 1;        // shards per node
  std::size_t hosted_members = 0;  // total number of hosted members
  std::size_t event_ring_bytes = 1u << 20;
  std::size_t log_store_bytes = 16u << 20;
  std::size_t log_ring_bytes = 1u << 18;
  std::size_t zones = 0;      // nodes are assigned to the zones round-robin; 0: no `zone` tag
  double short_polls = 0.05;  // share of polls with only a few tx buffers
  bool largest_meta = false;  // every node has metadata of the maximum size
  // Share of nodes that act as Serf peers, without digests or extension messages.
  double serf_share = 0;
  std::size_t starling_nodes = 0;  // the first nodes, which are no Serf peers
  // Share of nodes that have no streams and join by datagrams.
  double streamless = 0;
  bool data_directories = false;
  std::size_t contacts = 3;  // the first nodes, which are every node's `retry_join`
  Duration stats_interval = std::chrono::seconds(2);  // zero: no stats requests
  // The value of every member's `detect` tag, such as "1s". Empty: no such tag. It cannot be
  // combined with `largest_meta`.
  std::string detect_tag;
  // If false, the world skips the checkers and the trace of packets and events, whose cost grows
  // with the square of `nodes`. The caller may then only start, stop, pause and stall nodes, send
  // commands and use the hosts.
  bool checked = true;
  bool traced = false;  // keeps the trace of packets and events without the checkers
  // If set, changes the options of a node's engine before each start.
  std::function<void(NodeId node, EngineOptions& options)> adjust_engine;
};

// Returns true if the node acts as a Serf peer. The seed determines the result.
bool is_serf_peer(const WorldOptions& options, NodeId node);
// Returns true if the node has no streams. Serf peers always have streams.
bool is_streamless(const WorldOptions& options, NodeId node);

// Returns the value of the node's `zone` tag, or an empty string if it has none.
std::string zone_of(const WorldOptions& options, NodeId node);

// An Environment::wall_us that starts at simulated_epoch. `error` is null, or points to the
// Duration by which the clock is ahead.
std::uint64_t simulated_wall_us(void* error, Instant now);
inline constexpr Duration simulated_epoch = std::chrono::seconds(1'800'000'000);

// Returns engine limits that fit the cluster and keep each engine small.
CapacityOptions small_capacity(const WorldOptions& options);
// Returns the tags `node` and `v`, and those that `options` add. With `largest_meta`, they leave
// `spare_bytes` for further tags.
member::Tags node_tags(const WorldOptions& options, NodeId node, std::string_view version,
                       std::size_t spare_bytes = 0);
std::string meta_of_tags(const member::Tags& tags);
AesKey random_key(Random& random);
// Returns the metadata of every hosted member.
std::string hosted_meta(const WorldOptions& options);

}  // namespace starling::sim
