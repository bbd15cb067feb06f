// Lifeguard's overload experiment (Dadgar, Phillips, Currey 2018): counts false positives while
// some members stall repeatedly.
//
// During a stall, a member's incoming and outgoing messages wait while its timers run. It receives
// no acks and suspects the peers that it probes. It then resumes briefly, and all waiting messages
// move at once. Healthy members must not mark each other as failed. Single-threaded.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/time.h"
#include "core/swim/detect_time.h"

namespace starling::sim {

struct StallOptions {
  std::size_t nodes = 128;
  std::uint32_t shards = 1;  // shards per node
  std::size_t stalled = 4;   // number of members that stall, all at the same time
  Duration stall = std::chrono::seconds(2);
  Duration run_time = std::chrono::milliseconds(16);
  Duration length = std::chrono::minutes(2);
  std::uint64_t seed = 1;
  DetectTime within;  // detection time of all members
};

// False positives: failure events for members that never stalled.
struct StallReports {
  std::uint64_t at_healthy = 0;  // reported by engines that never stalled
  std::uint64_t at_all = 0;
  bool settled = false;  // all nodes converged within two minutes after the last stall
};

StallReports run_stalls(const StallOptions& options);

// Returns the experiment's 80 combinations of the number of stalled members, the stall time and the
// time between stalls.
std::vector<StallOptions> stall_grid(const StallOptions& common);

}  // namespace starling::sim
