// JoinMonitor: decides whether the member has joined a cluster, and logs a join that peers ignore.
//
// A successful push/pull proves little: memberlist responds before it merges, and a starling peer
// responds with a sample of a large table. The monitor polls the engine's JoinEvidence until the
// join is confirmed. It sends nothing to peers. Owned by Member; control thread only.
#pragma once

#include <optional>

#include "node/member/commands/context.h"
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
  JoinMonitor(Context& context, const MembersMirror& members, Duration probe_interval)
      : context_(context), members_(members), timeout_(refused_after_probes * probe_interval) {}

  JoinState state() const { return state_; }
  // Whether a peer has sent its table in this run.
  bool has_table() const { return has_table_; }
  // Whether every target of a successful join was this member itself.
  bool reached_only_self() const { return reached_only_self_; }
  // Returns a static text with the likely cause of JoinState::refused and its remedy.
  std::string_view refusal() const;
  // Sets a callback that runs after each evaluation of the evidence.
  void on_update(std::function<void()> callback) { on_update_ = std::move(callback); }

  // Call when another member has joined.
  void on_peer();
  // Call after a successful join. `reached_all` is true if no target failed.
  void on_join(bool reached_all);

 private:
  void poll();
  JoinState evaluate(const starling::Stats& stats);

  Context& context_;
  const MembersMirror& members_;
  const Duration timeout_;
  std::function<void()> on_update_;
  JoinState state_ = JoinState::alone;
  std::optional<Instant> unconfirmed_since_;
  std::uint32_t rows_expected_ = UINT32_MAX;  // the engine's rows when its table became complete
  std::size_t rows_polled_ = 0;               // the mirror's rows at the last poll
  bool polling_ = false, poll_again_ = false;
  bool reached_all_ = false, listed_elsewhere_ = false, has_table_ = false;
  bool reached_only_self_ = false;
};

}  // namespace starling::member
