// Awareness: the local health score of Lifeguard (Dadgar, Phillips, Currey 2018). Zero is healthy,
// and higher is worse.
//
// A value type, owned by the hosting shard. The table in protocol/memberlist section 12 lists the
// delta for each event.
#pragma once

#include <algorithm>
#include <cstdint>

#include "wire/base/check.h"

namespace starling {

class Awareness {
 public:
  // `score_bound` is memberlist's AwarenessMaxMultiplier. The score stays in [0, score_bound).
  explicit Awareness(std::int32_t score_bound) : score_max_(score_bound - 1) {
    CHECK(score_bound >= 1);
  }

  // Adds `delta`, clamps the score to its range, and returns it.
  std::int32_t apply(std::int32_t delta) {
    const std::int64_t moved = std::int64_t{score_} + delta;
    score_ = static_cast<std::int32_t>(std::clamp<std::int64_t>(moved, 0, score_max_));
    return score_;
  }
  std::int32_t score() const { return score_; }

 private:
  std::int32_t score_max_;
  std::int32_t score_ = 0;
};

}  // namespace starling
