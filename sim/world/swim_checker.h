// Checks the state transitions that nodes report against the rules of SWIM (Das, Gupta, Motivala
// 2002) and Lifeguard (Dadgar, Phillips, Currey 2018).
//
// See protocol/memberlist sections 10, 11.1 and 13. From the trace events of all nodes, the checker
// models each node's view of each member: state, incarnation and start of suspicion. It also
// records all death declarations and leaves of the run. Owned by Checkers; single-threaded.
#pragma once

#include <set>
#include <tuple>
#include <vector>

#include "core/api/events.h"
#include "sim/world/violation.h"

namespace starling::sim {

struct SwimLimits {
  Duration suspicion_min{};
  Duration suspicion_max{};
  Duration reap_after{};
};

class SwimChecker {
 public:
  SwimChecker(const SwimLimits& limits, std::size_t nodes, Violations& violations);

  // Actions of the world.
  void on_start(NodeId node);              // resets the node's views and incarnation
  void on_leave(NodeId node);              // allows the node to be reported as left from now on
  void on_late(Instant now, NodeId node);  // a pause ended, so its timers fire late
  // Records that `node` starts to host the member. The node may not know the member's previous
  // incarnation, so its last refutation is reset.
  void on_hosted(NodeId hosted_member, NodeId node) {
    last_refutation(node, hosted_member) = Incarnation{};
  }
  // A slow application loses traces, so the node is not checked until it restarts.
  void on_slow_application(NodeId node);

  // Checks an event reported by `observer`. `subject` is the member in event.name.
  void on_trace(Instant now, NodeId observer, NodeId subject, const events::Trace& event);

  // Counts from the model, for comparison with the engine's stats.
  std::uint32_t listed(NodeId observer) const;
  std::uint32_t suspects(NodeId observer) const;

 private:
  struct View {
    bool listed = false;
    MemberState state = MemberState::dead;
    Incarnation incarnation{};
    Endpoint endpoint;
    Instant changed{};
    Instant timed_out_at{};
    bool timed_out = false;
  };
  View& view(NodeId observer, NodeId subject) {
    return views_[index_of(observer) * nodes_ + index_of(subject)];
  }
  const View& view(NodeId observer, NodeId subject) const {
    return views_[index_of(observer) * nodes_ + index_of(subject)];
  }
  Incarnation& last_refutation(NodeId observer, NodeId subject) {
    return refutations_[index_of(observer) * nodes_ + index_of(subject)];
  }
  void on_alive(Instant now, NodeId observer, NodeId subject, const events::Trace& event);
  void on_suspect(Instant now, NodeId observer, NodeId subject, Incarnation incarnation);
  void on_timeout(Instant now, NodeId observer, NodeId subject);
  void on_gone(Instant now, NodeId observer, NodeId subject, const events::Trace& event);
  void on_reaped(Instant now, NodeId observer, NodeId subject);
  void on_refuted(Instant now, NodeId observer, NodeId subject, Incarnation incarnation);
  bool rises(Instant now, NodeId observer, NodeId subject, Incarnation incarnation);
  void fault(Rule rule, Instant now, NodeId observer, NodeId subject, std::string text);

  SwimLimits limits_;
  std::size_t nodes_;
  Violations& violations_;
  std::vector<View> views_;
  std::vector<Instant> late_until_;
  // The incarnation of the last refutation, by process and member. It is per process because the
  // previous node of a hosted member may refute once more before it learns of the migration.
  std::vector<Incarnation> refutations_;
  std::vector<bool> ever_left_;
  std::vector<bool> leaving_now_;
  std::vector<bool> traces_lost_;
  std::set<std::string> untraced_;  // nodes whose death declarations may have gone untraced
  // Deaths that a node declared from its own suspicion, as (accuser, member, incarnation).
  std::set<std::tuple<std::string, NodeId, Incarnation>> declared_;
  // Deaths that a node has accepted, as (node, member, incarnation). The node may forward such a
  // death, with itself as the accuser, to peers that missed it. The entry is kept after a
  // refutation, because the forwarded message may still be in flight.
  std::set<std::tuple<std::string, NodeId, Incarnation>> held_dead_;
};

}  // namespace starling::sim
