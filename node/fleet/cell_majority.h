// CellMajority: keeps a member of the backbone that is cut off from its cell from exporting its
// view.
//
// A failure in the cell is unconfirmed until a roll call shows that this agent reaches most of the
// cell, or more of it than any other side that has a member on the backbone. Without the backbone,
// a bridge of another cell calls the other sides' bridges instead. If none responds, those sides
// are unknown, so the failed members are retained. They also are if most of the backbone ignores a
// roll call. Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/roll_call.h"

namespace starling::fleet {

// Asks a member of the backbone to call the live bridges of a cell. The call succeeds if one acks.
struct IndirectRollCall {
  std::string cell;
  std::vector<Endpoint> except;  // the gossip addresses of the caller's side

  static constexpr const char* label = "indirect_roll_call";
  static void fields(auto& self, auto&& field) {
    field("cell", self.cell);
    field("except", self.except);
  }
};

class CellMajority {
 public:
  // As in a flat cluster, members are retained for this long while only a minority responds.
  static constexpr Duration minority_time = std::chrono::minutes(15);

  // The arguments must outlive this object. Create it before the readers of is_unconfirmed()
  // subscribe to the cell's mirror.
  CellMajority(Topology& topology, Channels& channels, RollCalls& calls);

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
  // An ordinary agent does not confirm failures. If it joins the backbone of a split cell, the
  // members that it has failed before count until it is known to be on the largest side.
  enum class EarlierFailures : std::uint8_t { unexamined, doubted, confirmed };
  enum class Verdict : std::uint8_t { confirms, retains, yields };
  void examine_earlier_failures();
  void judge_minority(const Names& failed, std::vector<Endpoint> present);
  void call_backbone(const Names& failed);
  Verdict verdict_when_cut_off() const;
  void serve(Bytes message, Reply& reply);
  void finish(const Names& failed, Verdict verdict);

  Topology& topology_;
  Channels& channels_;
  RollCalls& calls_;
  Names unconfirmed_;
  Verdict verdict_ = Verdict::confirms;
  EarlierFailures earlier_ = EarlierFailures::unexamined;
  Instant retains_since_{}, retained_at_{};  // the first and the last such verdict
  Instant reached_at_ = Instant::min();
  std::unique_ptr<RollCall> call_;  // set until the verdict
  std::unique_ptr<Call> indirect_;
  CallServer server_;
  member::Timer check_;
  member::CallbackHandle rows_, roles_, backbone_;
};

}  // namespace starling::fleet
