#include "io/thread/core_map.h"

#include <algorithm>
#include <numeric>

namespace starling::io {

CoreMap::CoreMap() {
  if (hwloc_topology_init(&topology_) != 0) {
    topology_ = nullptr;
    return;
  }
  if (hwloc_topology_load(topology_) != 0) {
    hwloc_topology_destroy(topology_);
    topology_ = nullptr;
    return;
  }
  const hwloc_bitmap_t allowed = hwloc_bitmap_alloc();
  if (hwloc_get_cpubind(topology_, allowed, HWLOC_CPUBIND_THREAD) == 0) {
    hwloc_topology_restrict(topology_, allowed, 0);
  }
  hwloc_bitmap_free(allowed);
}

CoreMap::~CoreMap() {
  if (topology_ != nullptr) hwloc_topology_destroy(topology_);
}

unsigned CoreMap::count() const {
  if (topology_ == nullptr) return 1;
  const int cores = hwloc_get_nbobjs_by_type(topology_, HWLOC_OBJ_CORE);
  return cores < 1 ? 1u : static_cast<unsigned>(cores);
}

hwloc_obj_t CoreMap::at(unsigned number) const {
  return topology_ == nullptr ? nullptr : hwloc_get_obj_by_type(topology_, HWLOC_OBJ_CORE, number);
}

std::vector<unsigned> CoreMap::nearest_first(std::optional<unsigned> numa_node) const {
  std::vector<unsigned> cores(count());
  std::iota(cores.begin(), cores.end(), 0u);
  std::ranges::sort(cores, {}, [&](unsigned number) {
    const hwloc_obj_t core = at(number);
    const bool near = numa_node && core != nullptr && hwloc_bitmap_isset(core->nodeset, *numa_node);
    return std::pair(!near, number);
  });
  return cores;
}

}  // namespace starling::io
