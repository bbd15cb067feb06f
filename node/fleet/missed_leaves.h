// MissedLeaves: finds the peers that have left this member's cell while it was cut off.
//
// If the rest of the cell has left, no peer remains to report that. The member would export those
// peers as alive and later as failed, and rely on them as bridges. After a failed probe, and while
// it lacks a majority, it therefore asks a directory for the cell's leave notices
// (leave_notices.h). A peer that also ignores a roll call has left. It also asks for the failures
// that the fleet has confirmed, since its cell cannot; see View::confirmed_failures. Control thread
// only.
#pragma once

#include "node/fleet/view.h"

namespace starling::fleet {

class MissedLeaves final : member::Service {
 public:
  // The arguments must outlive this object.
  MissedLeaves(Topology& topology, Channels& channels, Roster& roster, RollCalls& roll_calls,
               View& view);
  ~MissedLeaves() override { topology_.cell().detach(*this); }

 private:
  void on_member(const events::Member& event) override;
  void on_trace(const events::Trace& trace) override;
  bool take(const events::User&) override { return false; }
  void on_no_majority();
  void schedule();
  void ask();
  void ask_for_failures(std::vector<Endpoint> directories);
  void add(Bytes notice);
  void call_roll();

  Topology& topology_;
  Channels& channels_;
  Roster& roster_;
  RollCalls& roll_calls_;
  View& view_;
  Rng rng_;
  Instant asks_until_ = Instant::min();
  std::map<std::string, Endpoint, std::less<>> departed_;  // at most RollCall::agents_max
  std::map<Endpoint, Instant>
      seen_;  // the leaves that it has not missed, until their notices expire
  std::unique_ptr<Call> call_, failures_call_;
  std::unique_ptr<RollCall> roll_call_;
  member::Timer ask_;
};

}  // namespace starling::fleet
