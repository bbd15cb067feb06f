// A priority queue with one deadline per node, implemented as a tournament tree.
//
// Owned by the world; single-threaded.
#pragma once

#include <vector>

#include "core/base/time.h"
#include "sim/world/node_id.h"

namespace starling::sim {

class DueQueue {
 public:
  // Every deadline starts as Instant::max().
  explicit DueQueue(std::size_t nodes);

  // Replaces the node's deadline in O(log nodes).
  void set(NodeId node, Instant due);
  Instant earliest() const { return tree_[1]; }
  // Replaces `nodes` with the nodes that are due at or before `now`, in ascending order of id.
  void collect(Instant now, std::vector<NodeId>& nodes) const;

 private:
  void collect_below(std::size_t entry, Instant now, std::vector<NodeId>& nodes) const;

  std::size_t leaves_;
  std::vector<Instant> tree_;  // entry i is the minimum of entries 2i and 2i + 1
};

}  // namespace starling::sim
