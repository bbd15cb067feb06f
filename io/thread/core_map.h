// CoreMap: the physical cores that the constructing thread may run on, in hwloc's topology order.
//
// The map follows the thread's CPU affinity (taskset, a container's cpuset) at construction. Any
// thread may create one.
#pragma once

#include <hwloc.h>

#include <optional>
#include <vector>

namespace starling::io {

class CoreMap {
 public:
  // Loads the topology, which takes some milliseconds. If that fails, count() returns 1, and at()
  // and topology() return nullptr.
  CoreMap();
  ~CoreMap();
  CoreMap(const CoreMap&) = delete;
  CoreMap& operator=(const CoreMap&) = delete;

  // Returns the number of usable cores, at least 1.
  unsigned count() const;
  // Returns the core with the zero-based index `number`, or nullptr if there is no such core. The
  // map owns the object.
  hwloc_obj_t at(unsigned number) const;
  // Returns the indexes of all count() cores, beginning with those of `numa_node`, which is the
  // kernel's number of a node.
  std::vector<unsigned> nearest_first(std::optional<unsigned> numa_node) const;
  // Returns the hwloc topology, which the map owns, or nullptr if it could not be loaded.
  hwloc_topology_t topology() const { return topology_; }

 private:
  hwloc_topology_t topology_ = nullptr;
};

}  // namespace starling::io
