// Timeouts and counts that scale with the cluster size (protocol/memberlist sections 13, 14.4 and
// 15.1). The suspicion timeout follows Lifeguard (Dadgar, Phillips, Currey 2018).
//
// All functions are pure. `members` is n in that document: the size of the node list, including the
// local member and members in any state. The results equal memberlist's to the nanosecond; see
// formulas_head in the test vectors.
#pragma once

#include <cstdint>

#include "core/base/time.h"

namespace starling {

// Returns the minimum suspicion timeout: multiplier * max(1, log10(members)) * interval. The
// logarithm is truncated to three decimals.
Duration suspicion_timeout(std::uint32_t multiplier, std::uint32_t members, Duration interval);

// Returns k, the number of confirmations that reduce a suspicion timeout from its maximum to its
// minimum.
std::uint32_t suspicion_confirmations(std::uint32_t multiplier, std::uint32_t members);

struct SuspicionProgress {
  std::uint32_t confirmations = 0;         // received so far
  std::uint32_t confirmations_needed = 0;  // k
  Duration elapsed{};                      // since the suspicion started
  Duration min{}, max{};
};
// Returns the time until the member is declared dead. Negative if that time has passed.
Duration suspicion_remaining(const SuspicionProgress& progress);

// Returns the scaled push/pull interval: doubled above 32 members, tripled above 64, and so on.
Duration push_pull_scale(Duration interval, std::uint32_t members);

// Returns the number of times an update is transmitted: multiplier * ceil(log10(members + 1)).
std::uint32_t retransmit_limit(std::uint32_t multiplier, std::uint32_t members);

}  // namespace starling
