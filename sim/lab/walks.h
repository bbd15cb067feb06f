// Walks: gives each member a pseudorandom order in which to visit its peers, without per-member
// state.
//
// An engine that gossips a message several times keeps a list of recent targets and prefers other
// peers (core/swim/recent_targets.h). Ten million such lists would not fit into memory, so the
// model uses an arithmetic progression instead. It visits every peer once, because its stride is
// coprime to the number of peers. Value type; any thread may use it.
#pragma once

#include <array>
#include <cstdint>
#include <numeric>

#include "sim/world/random.h"

namespace starling::sim::lab {

class Walks {
 public:
  Walks(std::uint32_t members, std::uint64_t seed) : others_(members > 1 ? members - 1 : 1) {
    Random rng(seed);
    seed_ = rng.next();
    for (std::uint32_t& stride : strides_) {
      do stride = 1 + static_cast<std::uint32_t>(rng.below(others_));
      while (std::gcd(stride, others_) != 1);
    }
  }

  // Returns the target of `member` at `step`. Any members - 1 consecutive steps have distinct
  // targets.
  std::uint32_t target(std::uint32_t member, std::uint32_t step) const {
    const std::uint64_t own = Random(seed_ ^ member).next();
    const std::uint64_t stride = strides_[own % strides_.size()];
    const std::uint64_t begin = own >> 32;
    const auto other = static_cast<std::uint32_t>((begin + step * stride) % others_);
    return other >= member ? other + 1 : other;
  }

 private:
  std::uint32_t others_;
  std::uint64_t seed_ = 0;
  std::array<std::uint32_t, 64> strides_;
};

}  // namespace starling::sim::lab
