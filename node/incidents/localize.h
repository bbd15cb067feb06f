// Finds the smallest explanation for failed hosts and degraded heartbeat paths. Pure functions.
//
// A suspect is the set of paths that cross a host, a rack's uplink, a zone's, a link between two
// zones, or the whole network. A greedy search takes the suspect that most raises the likelihood of
// the degraded paths and removes its paths, as in Flock (Harsh et al., 2023).
#pragma once

#include <span>

#include "core/api/detection.h"
#include "node/incidents/incident.h"

namespace starling::incidents {

using HostId = std::uint32_t;  // the high half of a name's hash, which orders the ring

struct Host {
  HostId id = 0;
  std::uint32_t zone = 0, rack = 0;  // small numbers, or 0 if unknown; a rack is in one zone
  bool failed = false;
  bool observes = true, observed = true;  // it sends heartbeats; it has a detection time
};

struct DegradedPath {
  HostId observer = 0, target = 0;
  PathState state = PathState::healthy;  // healthy: it drops only large packets
};
// Orders the paths at random. A sample has those with the lowest keys.
std::uint64_t sample_key(HostId observer, HostId target);

struct Evidence {
  std::span<const Host> hosts;
  std::span<const DegradedPath> paths = {};
  std::uint64_t key_max = UINT64_MAX;  // the state of the paths with a higher key is unknown
  // A rack or zone is down if it has this many hosts, and this share of them has failed.
  std::size_t group_hosts_min = 2, failed_percent_min = 80;

  bool is_down(std::size_t failed, std::size_t all) const {
    return all >= group_hosts_min && 100 * failed >= failed_percent_min * all;
  }
};

struct Finding {
  struct Path {
    std::uint32_t observer, target;  // indexes in Evidence::hosts
    PathState state;
  };
  Kind kind{};
  std::uint32_t subject = 0, other_zone = 0;  // the index of a host, or a rack or zone
  std::vector<std::uint32_t> failed = {};     // indexes in Evidence::hosts
  std::vector<Path> degraded = {};
  std::size_t total = 0;  // the subject's hosts if some have failed, and otherwise its known paths
};

// Each failed host, and each path between live hosts, is in exactly one finding. All hosts that
// have failed on their own share one. Takes linear time without paths, and otherwise sorts the
// hosts.
std::vector<Finding> localize(const Evidence& evidence);

}  // namespace starling::incidents
