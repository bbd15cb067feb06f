// EventRoutes: supplies the cell's engine with the tree of cells (core/events/cells.h).
//
// A member of the backbone chooses a few of its live rows for each branch, by a ranking of its own.
// If a branch has only failed rows, it uses one that responds to a roll call, because events need
// only the gossip port.
//
// Any other member names the bridges of its cell. Its contacts serve repairs, take custody, and
// replace those bridges if the whole cell leaves. Control thread only.
#pragma once

#include <map>

#include "node/fleet/roll_call.h"

namespace starling::fleet {

class EventRoutes {
 public:
  // The arguments must outlive this object.
  EventRoutes(Topology& topology, RollCalls& roll_calls);

  // See member::FleetLink.
  bool bypass_bridges();

 private:
  using Branch = std::pair<std::uint8_t, std::uint8_t>;               // the level and the digit
  using Table = std::map<Branch, std::map<std::uint64_t, Endpoint>>;  // candidates by rank
  // A branch whose rows have all failed.
  struct LostBranch {
    std::uint64_t cell = 0;          // the rank of the cell that was called last
    std::optional<Endpoint> bridge;  // it has responded to that roll call
    std::optional<RollCall> call;
  };

  std::uint64_t rank_of(std::string_view name) const;
  // Returns nullopt for a row of the own cell.
  std::optional<Branch> branch_of(const member::MemberView& row) const;
  void on_backbone_member(const events::Member& event);
  void offer(const member::MemberView& row);
  void call_lost_branches();
  void update();
  void install(Table table);

  Topology& topology_;
  RollCalls& roll_calls_;
  Table wanted_, installed_;
  std::map<Branch, LostBranch> lost_;
  bool needs_scan_ = false;  // a candidate may have ended
  member::Timer update_, call_;
  member::CallbackHandle backbone_, rows_, bridges_, roles_;
};

}  // namespace starling::fleet
