// SavedDepartures: keeps a directory's departed members in its snapshot.
//
// Only directories list the members of a cell that has died or left, so a restart of all of them
// would unlist those. A saved row may be outdated, and is therefore restored only if neither
// another directory nor a member of its cell can know better. Control thread only.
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
  struct Saved {
    std::string row;  // a valid FeedRow
    std::uint64_t time_s = 0;
  };

  void restore(bool has_copy);
  // Lists the rows that are at least this old, and discards the others.
  void add(const std::vector<Saved>& rows, Duration age_min);
  void save(std::string_view name);

  member::Member& member_;
  fleet::View& view_;
  Snapshot& snapshot_;
  std::size_t bytes_ = 0;
  std::map<std::string, std::vector<Saved>> unrestored_;  // by cell, until it has been searched
  member::CallbackHandle copied_, searched_, changes_;
};

}  // namespace starling::node
