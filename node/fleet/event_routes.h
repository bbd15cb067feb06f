// EventRoutes: supplies the cell's engine with the tree of cells (core/events/cells.h).
//
// A member of the backbone chooses a few of its live rows for each branch, by a ranking of its own.
// Any other member names the bridges of its cell. Its contacts serve repairs, take custody, and
// replace those bridges if the whole cell leaves. Control thread only.
#pragma once

#include <map>

#include "node/fleet/topology.h"

namespace starling::fleet {

class EventRoutes {
 public:
  // `topology` must outlive this object.
  explicit EventRoutes(Topology& topology);

  // See member::FleetLink.
  bool bypass_bridges();

 private:
  using Branch = std::pair<std::uint8_t, std::uint8_t>;               // the level and the digit
  using Table = std::map<Branch, std::map<std::uint64_t, Endpoint>>;  // candidates by rank

  std::uint64_t rank_of(std::string_view name) const;
  void on_backbone_member(const events::Member& event);
  void offer(const member::MemberView& row);
  void update();

  Topology& topology_;
  Table wanted_, installed_;
  bool needs_scan_ = false;  // a candidate may have ended
  member::Timer update_;
  member::CallbackHandle backbone_, rows_, bridges_, roles_;
};

}  // namespace starling::fleet
