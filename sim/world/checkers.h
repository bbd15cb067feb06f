// The entry point to all checkers. Every event of every node passes through it.
//
// It resolves the member that an event refers to, updates the coverage counts, and passes the event
// to the checker for its layer. Owned by the world; single-threaded.
#pragma once

#include "sim/world/api_checker.h"
#include "sim/world/query_checker.h"
#include "sim/world/report.h"
#include "sim/world/serf_checker.h"
#include "sim/world/swim_checker.h"

namespace starling::sim {

// User events whose names have this prefix are left to the BroadcastChecker of their workload.
inline constexpr std::string_view workload_event_prefix = "load-";

class Checkers {
 public:
  // `options` may be those of any node, since all have the same limits. `nodes` includes hosted
  // members.
  Checkers(const EngineOptions& options, std::size_t nodes, Report& report);

  void on_start(NodeId node, std::string_view meta);
  void on_leave(NodeId node);
  // Call before `node`, whose address is `endpoint`, starts to host the member.
  void on_hosted(NodeId hosted_member, NodeId node, const Endpoint& endpoint,
                 std::string_view meta);
  // Allows name conflicts for `node` from now on: its name was forged, or it changed its address.
  void on_claim(NodeId node) { claimed_[index_of(node)] = true; }
  // Call when the node's application stops draining events.
  void on_slow_application(NodeId node);
  void on_event(Instant now, NodeId observer, const Event& event);

  SwimChecker& swim() { return swim_; }
  const SwimChecker& swim() const { return swim_; }
  SerfChecker& serf() { return serf_; }
  const SerfChecker& serf() const { return serf_; }
  ApiChecker& api() { return api_; }
  QueryChecker& queries() { return queries_; }
  Violations& violations() { return violations_; }
  const Violations& violations() const { return violations_; }

 private:
  struct Check;
  std::optional<NodeId> subject_of(Instant now, NodeId observer, std::string_view name);
  void on_trace(Instant now, NodeId observer, const events::Trace& event);
  void count(const Event& event);

  std::size_t nodes_;
  Report& report_;
  std::vector<bool> claimed_;
  Violations violations_;
  SwimChecker swim_;
  SerfChecker serf_;
  ApiChecker api_;
  QueryChecker queries_;
};

}  // namespace starling::sim
