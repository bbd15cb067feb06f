#include "sim/world/due_queue.h"

#include <algorithm>
#include <bit>

namespace starling::sim {

DueQueue::DueQueue(std::size_t nodes)
    : leaves_(std::bit_ceil(nodes)), tree_(2 * leaves_, Instant::max()) {}

void DueQueue::set(NodeId node, Instant due) {
  for (std::size_t entry = leaves_ + index_of(node); entry > 0 && tree_[entry] != due; entry /= 2) {
    tree_[entry] = due;
    due = std::min(due, tree_[entry ^ 1]);
  }
}

void DueQueue::collect(Instant now, std::vector<NodeId>& nodes) const {
  nodes.clear();
  collect_below(1, now, nodes);
}

void DueQueue::collect_below(std::size_t entry, Instant now, std::vector<NodeId>& nodes) const {
  if (tree_[entry] > now) return;
  if (entry >= leaves_) return nodes.push_back(node_id(entry - leaves_));
  collect_below(2 * entry, now, nodes);
  collect_below(2 * entry + 1, now, nodes);
}

}  // namespace starling::sim
