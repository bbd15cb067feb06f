// Checks the member events and user events of all nodes against Serf's rules.
//
// See protocol/serf sections 6, 8 and 9. The checker builds each node's member table from its
// events, as an application would. Convergence is checked on these tables. Owned by Checkers;
// single-threaded.
#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "core/api/events.h"
#include "sim/world/violation.h"

namespace starling::sim {

struct MemberRow {
  MemberStatus status = MemberStatus::none;  // none: no such row
  std::string meta;
  Endpoint endpoint;
};

class SerfChecker {
 public:
  SerfChecker(std::size_t nodes, Violations& violations);

  // Actions of the world.
  void on_start(NodeId node, std::string_view meta);
  void on_leave(NodeId node) { leaving_[index_of(node)] = true; }
  void on_meta(NodeId node, std::string_view meta);
  void on_address(NodeId node, const Endpoint& endpoint);  // sets the current address
  // Until the node restarts, its application is slow and may receive several changes as one event.
  void on_slow_application(NodeId node) { coalesced_[index_of(node)] = true; }
  void on_user_event_sent(std::string_view name, std::string_view payload);

  // Events reported by `observer`.
  void on_member(Instant now, NodeId observer, NodeId subject, const events::Member& event);
  void on_user_event(Instant now, NodeId observer, const events::User& event);

  const MemberRow& row(NodeId observer, NodeId subject) const {
    return rows_[index_of(observer) * nodes_ + index_of(subject)];
  }
  std::uint32_t rows(NodeId observer) const;
  std::uint32_t rows(NodeId observer, MemberStatus status) const;
  const std::string& meta(NodeId node) const { return meta_[index_of(node)]; }
  const Endpoint& endpoint(NodeId node) const { return endpoint_[index_of(node)]; }
  // Returns how often the node's current process has delivered the event.
  std::size_t deliveries(NodeId node, std::string_view name) const;
  void on_gap(NodeId observer, const events::Gap& gap);
  // Uses up one of the events that the node's gaps from `sender` have counted. Returns false if
  // none is left.
  bool take_gap(NodeId node, NodeId sender);

 private:
  void fault(Rule rule, Instant now, NodeId observer, NodeId subject, std::string text);

  std::size_t nodes_;
  Violations& violations_;
  std::vector<MemberRow> rows_;
  std::vector<bool> leaving_;
  std::vector<std::string> meta_;                 // metadata of the current process, by node
  std::vector<std::set<std::string>> meta_ever_;  // all metadata so far, by node
  std::vector<Endpoint> endpoint_;
  std::vector<std::vector<Endpoint>> endpoints_ever_;
  std::vector<bool> coalesced_;
  std::set<std::pair<std::string, std::string>> sent_;
  std::vector<std::set<std::tuple<std::string, std::string, LamportTime>>> delivered_;  // by node
  std::vector<std::map<std::uint64_t, std::uint64_t>> gaps_;  // by observer, then Gap::sender
};

}  // namespace starling::sim
