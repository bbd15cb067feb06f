// Lifeguard's experiment: some members are overloaded again and again, and who is taken for dead?
//
// While a member stalls its messages wait, in and out, and its timers run: it hears no answers and
// accuses everybody. Then it goes on for a moment and all that has waited moves at once. The
// healthy members must not believe it (Dadgar, Phillips and Currey: Lifeguard, 2018). One thread.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/time.h"
#include "core/swim/detect_time.h"

namespace starling::sim {

struct StallOptions {
  std::size_t nodes = 128;
  std::uint32_t shards = 1;  // of every node
  std::size_t stalled = 4;   // members that stall, all at the same time
  Duration stall = std::chrono::seconds(2);
  Duration go_on = std::chrono::milliseconds(16);
  Duration length = std::chrono::minutes(2);
  std::uint64_t seed = 1;
  DetectTime within;  // of all members
};

// Reports, by the engines to their owners, that a member which never stalled has failed.
struct StallReports {
  std::uint64_t at_healthy = 0;  // by engines that never stalled either
  std::uint64_t at_all = 0;
  bool settled = false;  // two minutes later everybody showed everybody as alive
};

StallReports run_stalls(const StallOptions& options);

// The 80 cells of the experiment's table: so many members, so long, with such pauses.
std::vector<StallOptions> stall_grid(const StallOptions& common);

}  // namespace starling::sim
