// CellMajority: keeps a member of the backbone that is cut off from its cell from exporting its
// view.
//
// A failure in the cell is unconfirmed until a roll call shows that this agent reaches most of the
// cell, or every member that the cell has on the backbone. In the second case, no other side of the
// cell has contact with the fleet. Control thread only.
#pragma once

#include "node/fleet/roll_call.h"

namespace starling::fleet {

class CellMajority {
 public:
  // Both arguments must outlive this object. Create it before the readers of is_unconfirmed()
  // subscribe to the cell's mirror.
  CellMajority(Topology& topology, RollCalls& calls);

  // Returns true while this agent must leave feeds and requests to another side of its cell.
  bool yields() const { return yields_; }
  bool is_unconfirmed(std::string_view name) const { return unconfirmed_.contains(name); }
  // Starts a roll call, unless one is open.
  void check();
  // Returns the start of the last roll call that has reached most of the cell.
  Instant reached_at() const { return reached_at_; }

  member::CallbackList<std::string_view> confirmations;  // of failures
  member::CallbackList<> yielded;

 private:
  using Names = std::set<std::string, std::less<>>;
  void finish(const Names& failed, bool confirms);

  Topology& topology_;
  RollCalls& calls_;
  Names unconfirmed_;
  bool yields_ = false;
  Instant reached_at_ = Instant::min();
  std::unique_ptr<RollCall> call_;
  member::Timer check_;
  member::CallbackHandle rows_;
};

}  // namespace starling::fleet
