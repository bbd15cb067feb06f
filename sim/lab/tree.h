// The broadcast tree of core/swim/tree_position.h for a converged cluster with one zone.
//
// Members are numbered in the order of their random positions, so every branch is a range of
// numbers. Takes 8 bytes per member. Immutable after construction.
#pragma once

#include <cstdint>
#include <vector>

#include "core/swim/tree_position.h"
#include "sim/world/random.h"

namespace starling::sim::lab {

class Tree {
 public:
  Tree(std::uint32_t members, Random random);

  // Members from `begin` to before `end`. One of them receives the packet at `depth`.
  struct Branch {
    std::uint32_t begin = 0, end = 0;
    std::uint8_t depth = 0;
    std::uint32_t size() const { return end - begin; }
  };
  // Returns the members that `member` covers when it receives a packet at `depth`.
  Branch covered_by(std::uint32_t member, std::uint8_t depth) const;
  // Replaces `branches` with those to which `member` relays a packet that it received at `depth`.
  void branches_of(std::uint32_t member, std::uint8_t depth, std::vector<Branch>& branches) const;

 private:
  // Returns the part of `whole` whose digit at the level `whole.depth` is `digit`.
  Branch part_of(const Branch& whole, std::uint32_t digit) const;

  std::vector<TreePosition> positions_;  // sorted
};

// Returns how long a parent waits for the ack of its attempt number `attempt`, counted from 1.
Duration tree_ack_timeout(Duration round_trip, std::uint32_t attempt);

}  // namespace starling::sim::lab
