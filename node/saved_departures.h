// SavedDepartures: keeps a directory's departed members in its snapshot.
//
// Only directories list the members of a cell that has died or left, so a restart of all of them
// would unlist those. The saved rows may be outdated, and are therefore restored only for cells
// that neither their members nor another directory can list. Control thread only.
#pragma once

#include "node/fleet/view.h"
#include "node/state/snapshot.h"

namespace starling::node {

class SavedDepartures {
 public:
  // Of all saved rows, so that a burst fits into the snapshot's queue. Members that have left may
  // use half of it.
  static constexpr std::size_t bytes_max = 8u << 20;

  // The arguments must outlive this object. Create it before the first poll of the member.
  SavedDepartures(member::Member& member, fleet::View& view, Snapshot& snapshot);

 private:
  void restore(bool has_copy);
  void save(std::string_view name);

  member::Member& member_;
  fleet::View& view_;
  Snapshot& snapshot_;
  std::size_t bytes_ = 0;
  member::CallbackHandle copied_, changes_;
};

}  // namespace starling::node
