// JoinMonitor: decides whether the member has joined a cluster, and logs a join that peers ignore.
//
// A successful push/pull proves little: memberlist responds before it merges, and a starling peer
// responds with a sample of a large table. The monitor follows the engine's JoinProgress events,
// and sends nothing to peers. Owned by Member; control thread only.
#pragma once

#include "node/member/commands/timer.h"
#include "node/member/mirror/mirror.h"

namespace starling::member {

enum class JoinState : std::uint8_t {
  alone,        // no live peer has sent its table
  loading,      // the mirror holds only part of the cluster's table
  unconfirmed,  // the table is complete; no peer is known to list this member yet
  refused,      // like `unconfirmed`, for longer than peers need to probe a new member
  joined,       // the table is complete, and a peer has listed this member at its address
};

class JoinMonitor {
 public:
  // A listed member is probed once per probe interval on average, in a cluster of any size.
  static constexpr int refused_after_probes = 15;

  // The references must outlive the monitor.
  JoinMonitor(Context& context, const MembersMirror& members, const EngineOptions& options);

  JoinState state() const { return state_; }
  // Whether a peer has sent its table in this run.
  bool has_table() const { return evidence_.table_received; }
  // Whether every target of a successful join was this member itself.
  bool reached_only_self() const { return reached_only_self_; }
  // Whether a join has ended with a table, so that its intent had the clock of a cluster.
  bool has_announced() const { return has_announced_; }
  bool joined_serf_peer() const { return evidence_.joined_serf_peer; }
  const Endpoint& failed_source() const { return evidence_.failed_source; }
  // Returns a static text with the likely cause of JoinState::refused and its remedy.
  std::string_view refusal() const;
  // Sets a callback that runs from a timer, after a join or a change of the evidence.
  void on_update(std::function<void()> callback) { on_update_ = std::move(callback); }

  void on_progress(const events::JoinProgress& progress);
  // Call after a change of the mirror.
  void on_member();
  // Call after a successful join. `reached_all` is true if no target failed.
  void on_join(bool reached_all);

 private:
  JoinState next_state() const;
  void evaluate();

  Context& context_;
  const MembersMirror& members_;
  const Duration timeout_;
  std::function<void()> on_update_;
  JoinState state_ = JoinState::alone;
  Instant since_{};  // the start of `state_`
  JoinEvidence evidence_;
  std::vector<std::uint32_t> loads_reported_;  // by shard
  bool reached_only_self_ = false, has_announced_ = false;
  Timer update_;
};

}  // namespace starling::member
