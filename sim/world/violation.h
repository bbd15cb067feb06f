// The invariants that the checkers enforce, and the list of their violations.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/time.h"
#include "sim/world/node_id.h"

namespace starling::sim {

enum class Rule : std::uint8_t {
  incarnation_decreased,   // a node went back to an older incarnation of a member
  resurrection,            // dead or left became alive without a higher incarnation
  self_not_alive,          // a node reported itself as suspect, dead, failed or leaving
  impossible_state,        // a SWIM state transition that the protocol does not allow
  dead_without_suspicion,  // declared dead locally, but no suspicion expired at that time
  dead_without_accuser,    // the accuser in a dead message never declared the death
  left_without_leaving,    // reported as left without a leave command
  suspicion_too_short,
  suspicion_too_long,
  dead_with_unread_input,  // a suspicion expired right after a pause, while datagrams were still
                           // unread
  reaped_too_early,
  refutation_stale,           // a refutation did not raise the incarnation
  unknown_name,               // a name that no node has
  unexpected_endpoint,        // a member at an address that it never had
  unexpected_conflict,        // a name conflict for a name that was neither forged nor moved
  unexpected_meta,            // metadata that the member never had
  impossible_status,          // a status transition that protocol/serf section 6 does not allow
  event_twice,                // a user event delivered a second time to one process
  unexpected_event,           // a user event that was never sent
  event_lost,                 // a user event that a running node never received
  event_damaged,              // a user event with another payload or sender than it was sent with
  gap_miscounted,             // gaps count more or fewer events than were skipped
  unexpected_gap,             // a gap in a run without faults
  false_failure,              // a member reported as failed in a run without faults
  out_of_order,               // an event delivered before a predecessor
  order_broken,               // a violation found by order_checker.h
  not_one_leader,             // a topic list has no leader or several after the faults
  never_sequenced,            // the sequencer did not acknowledge an event after the faults
  replicas_differ,            // KV replicas differ after the faults
  write_lost,                 // a replica has neither an acknowledged write nor a later one
  unexpected_entry,           // a KV entry that was never written
  unexpected_query,           // a query that was never sent, or does not target the reporting node
  query_twice,                // a query delivered a second time to one process
  query_lost,                 // a query in the fault-free phase reached only its sender
  query_end,                  // a query ended early or never, or accepted a late reply
  unexpected_reply,           // an ack or response that was never sent, or not to this process
  invalid_response_accepted,  // an engine accepted a late, duplicate or oversized response
  reply_twice,                // a second ack or response from one member to one query
  reply_lost,                 // an ack or response in the fault-free phase never arrived
  unexpected_completion,      // a command completed twice, or was never submitted
  completion_missing,         // a command never completed
  clock_decreased,            // a Lamport clock went backward
  over_bound,                 // a queue or table beyond its limit
  counts_disagree,            // the engine's counts differ from those that its events imply
  // traces were lost or member events deferred, although the application was not slow
  reports_lost,
  packet_too_large,
  never_idle,        // a shard keeps requesting polls at the same instant
  crash_unreported,  // a handler was not notified of an exit in time
  leave_as_failure,
  never_ready,
  ready_without_keys,
  ready_without_members,
  instance_missing,  // a ready node omits a healthy member that it can reach
  exit_failed,       // a leave or stop hangs, or fails in a settled cluster
  state_lost,        // an acknowledged tag did not survive a restart
  disk_fault,        // a disk fault was not reported or not contained, or writing did not resume
  event_late,
  stall_unreported,
  request_refused,  // an event or a KV write, in a settled cluster
  change_late,      // of tags or of a KV entry
  join_unreported,  // a member is listed as alive without a member event
  handled_twice,    // an event was delivered again after a graceful restart
  skipped_by_restart,
  cell_missing,  // a query reports a cell as incomplete
  earlier_write_wins,
  key_change_failed,
  unsigned_accepted,
  not_converged,
};
inline constexpr std::size_t rule_count = static_cast<std::size_t>(Rule::not_converged) + 1;
std::string_view to_text(Rule rule);
// Returns the rule's guarantee in docs/guarantees.md, or "Protocol" for an internal invariant.
std::string_view guarantee_of(Rule rule);

struct Violation {
  Rule rule{};
  Instant at{};
  NodeId observer{};
  std::string text;
};

// Counts all violations but stores only the first few, so that a broken node cannot exhaust memory.
class Violations {
 public:
  static constexpr std::size_t kept_max = 20;
  void add(Rule rule, Instant at, NodeId observer, std::string text) {
    ++count_;
    if (kept_.size() < kept_max) kept_.push_back({rule, at, observer, std::move(text)});
  }
  std::size_t count() const { return count_; }
  const std::vector<Violation>& kept() const { return kept_; }

 private:
  std::size_t count_ = 0;
  std::vector<Violation> kept_;
};

}  // namespace starling::sim
