// Holds what nodes say about the swim state of members against the rules of SWIM and Lifeguard.
//
// protocol/memberlist sections 10, 11.1 and 13. Fed with the trace events of every node, it keeps
// for each observer a model of each member (state, incarnation, when suspected), and for the whole
// run who declared whom dead and who was told to leave. Owned by the Checkers; one thread.
#pragma once

#include <set>
#include <tuple>
#include <vector>

#include "core/api/events.h"
#include "sim/violation.h"

namespace starling::sim {

struct SwimLimits {
  Duration suspicion_min{};
  Duration suspicion_max{};
  Duration reap_after{};
};

class SwimChecker {
 public:
  SwimChecker(const SwimLimits& limits, std::size_t nodes, Violations& violations);

  // What the world did.
  void on_start(NodeId node);  // a new process: its knowledge and incarnation start over
  void on_leave(NodeId node);  // told to leave, at any time before
  void on_late(Instant now, NodeId node);  // it was paused until now: its timers fire late
  // `node` takes `guest` in, and may know nothing of its earlier life.
  void on_hosted(NodeId hosted_member, NodeId node) {
    answered(node, hosted_member) = Incarnation{};
  }
  // The owner of `node` is slow: traces are lost, so nothing can be said about what it reports
  // until its next process.
  void on_slow_application(NodeId node);

  // What `observer` says. `subject` is the node that event.name names.
  void on_trace(Instant now, NodeId observer, NodeId subject, const events::Trace& event);

  // The model's counts, for comparison with the engine's.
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
  Incarnation& answered(NodeId observer, NodeId subject) {
    return answered_[index_of(observer) * nodes_ + index_of(subject)];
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
  // With what each process answered accusations of each member. Not by member alone: who hosted a
  // guest before may answer once more until it hears that it has gone.
  std::vector<Incarnation> answered_;
  std::vector<bool> told_to_leave_;
  std::vector<bool> leaving_now_;
  std::vector<bool> traces_lost_;
  std::set<std::string> unheard_;  // whose own declarations may have been lost, at any time
  // Accuser, accused, incarnation: deaths that a node declared from its own suspicion.
  std::set<std::tuple<std::string, NodeId, Incarnation>> declared_;
  // The same for what it has believed. It tells that to who has missed it, in its own name, and may
  // know better by the time that arrives.
  std::set<std::tuple<std::string, NodeId, Incarnation>> held_dead_;
};

}  // namespace starling::sim
