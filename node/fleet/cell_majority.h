// CellMajority: keeps a member of the backbone that is cut off from its cell from exporting its
// view.
//
// A failure in the cell is unconfirmed until a roll call shows that this agent reaches most of the
// cell, or more of it than any other side that has a member on the backbone. Without the backbone
// the other sides are unknown, so the failed members are retained. Control thread only.
#pragma once

#include "node/fleet/roll_call.h"

namespace starling::fleet {

class CellMajority {
 public:
  // As in a flat cluster, members are retained for this long while only a minority responds.
  static constexpr Duration minority_time = std::chrono::minutes(15);

  // Both arguments must outlive this object. Create it before the readers of is_unconfirmed()
  // subscribe to the cell's mirror.
  CellMajority(Topology& topology, RollCalls& calls);

  // Returns true while this agent must leave feeds and requests to another side of its cell.
  bool yields() const { return verdict_ == Verdict::yields; }
  bool is_unconfirmed(std::string_view name) const { return unconfirmed_.contains(name); }
  // Returns true while unconfirmed failures are exported as retained, and not withheld.
  bool retains() const { return verdict_ == Verdict::retains; }
  // Starts a roll call, unless one is open.
  void check();
  // Returns the start of the last roll call that has reached most of the cell.
  Instant reached_at() const { return reached_at_; }

  member::CallbackList<std::string_view> changes;  // of the export of a failed member
  member::CallbackList<> yielded;

 private:
  using Names = std::set<std::string, std::less<>>;
  enum class Verdict : std::uint8_t { confirms, retains, yields };
  Verdict judge_minority(const std::vector<Endpoint>& present) const;
  void finish(const Names& failed, Verdict verdict);

  Topology& topology_;
  RollCalls& calls_;
  Names unconfirmed_;
  Verdict verdict_ = Verdict::confirms;
  Instant retains_since_{};
  Instant reached_at_ = Instant::min();
  std::unique_ptr<RollCall> call_;
  member::Timer check_;
  member::CallbackHandle rows_;
};

}  // namespace starling::fleet
