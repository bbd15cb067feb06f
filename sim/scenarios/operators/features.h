// The features from which a seed of the operator campaign is composed. Value types and pure
// functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/world/random.h"
#include "sim/world/violation.h"

namespace starling::sim {

enum class Feature : std::uint8_t {
  // The configuration.
  cells,
  serf_peers,
  data_dir,
  rejoin,
  detect,
  shards,
  large_packets,
  policy,
  early_reaping,        // after Site::early_reaping_time instead of a day
  simultaneous_starts,  // otherwise, nodes start at least 250 ms apart
  steps_in_faults,      // otherwise, a step begins after the site has settled again
  // Clients.
  events,
  large_events,
  event_stream,   // 300 events of 1 KB per second, for a few seconds
  many_senders,   // short-lived senders fill the log tables
  handlers,       // consumers of events that continue after a graceful restart
  subscriptions,  // handlers for the members of other cells
  lookups,
  queries,
  kv,
  order,
  tags,
  // Lasting properties of the network, under which all guarantees hold.
  loss,
  jitter,
  competing_traffic,
  small_mtu,
  // Faults that overlap with the operator's steps.
  partition,
  udp_blocked,
  backbone_blocked,
  pause,
  slow_consumer,
  // The operator's steps.
  rolling_restart,
  rack_restart,
  parallel_restart,
  power_cut,
  reinstall_seed,
  scale,
  forced_leave,
  unseeded_start,
  empty_zone,
  repeated_join,
  key_rotation,
  leave_in_outage,
  split_without_seeds,
  flapping_link,
  new_address,
  disk_fault,
  crash,
  rack_loss,
  crash_loop,  // otherwise, a node that has lost power is spared for two minutes
  wrong_clock,
  restored_disk,
  reverted_vm,
};
inline constexpr std::size_t feature_count = static_cast<std::size_t>(Feature::reverted_vm) + 1;

class Features {
 public:
  constexpr Features() = default;
  constexpr Features(std::initializer_list<Feature> features) {
    for (const Feature feature : features) bits_ |= std::uint64_t{1} << static_cast<int>(feature);
  }
  // Both ends are included.
  static Features between(Feature first, Feature last);
  // Parses names that are separated by commas.
  static std::optional<Features> from(std::string_view text);

  bool has(Feature feature) const { return !(*this & Features{feature}).empty(); }
  bool empty() const { return bits_ == 0; }
  std::vector<Feature> list() const;
  // The set must not be empty. The removal of another feature does not change the result.
  Feature pick(Random& random) const;
  std::string text() const;

  constexpr Features operator|(Features other) const { return Features(bits_ | other.bits_); }
  constexpr Features operator&(Features other) const { return Features(bits_ & other.bits_); }
  constexpr Features operator-(Features other) const { return Features(bits_ & ~other.bits_); }
  friend bool operator==(Features, Features) = default;

 private:
  constexpr explicit Features(std::uint64_t bits) : bits_(bits) {}
  std::uint64_t bits_ = 0;
};

// Enables each feature with its own probability (swarm testing).
Features sample_features(std::uint64_t seed);

}  // namespace starling::sim
