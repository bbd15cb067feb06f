// Checks queries against Serf's rules: only targeted members receive a query and reply to it, at
// most once and before the deadline. A reply is an ack or a response.
//
// See protocol/serf section 10. The world records the queries and responses that applications
// submit, and every engine event must follow from them. Queries are identified by their unique
// names. Owned by Checkers; single-threaded.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/api/events.h"
#include "sim/world/violation.h"

namespace starling::sim {

struct QuerySpec {
  std::string name;
  std::string payload;
  std::vector<NodeId> nodes;     // node filter; empty: all nodes
  std::optional<NodeId> tagged;  // tag filter that matches only this node
  Duration timeout{};            // zero: Serf's default timeout
  bool want_acks = true;
  std::uint8_t relay_factor = 0;

  bool is_for(NodeId node) const;
};

class QueryChecker {
 public:
  QueryChecker(std::size_t nodes, Violations& violations)
      : violations_(violations), generations_(nodes), hosts_(nodes) {}

  // Actions of the world.
  void on_start(NodeId node) { ++generations_[index_of(node)]; }
  // An engine acks on behalf of all members that it hosts.
  void on_hosted(NodeId hosted_member, NodeId node) {
    hosts_[index_of(hosted_member)].insert(node);
  }
  // The node's application drains events late, so their timing cannot be checked.
  void on_slow_application(NodeId node) { slow_.insert(node); }
  void on_sent(Instant now, NodeId sender, std::uint64_t request_id, const QuerySpec& spec);
  // Records that command `request_id` is a late, duplicate or oversized response.
  void on_invalid_response(std::uint64_t request_id, const std::string& name) {
    invalid_responses_[request_id] = name;
  }
  // Handles a completed command. If it sent a query, the query starts now. If it was an invalid
  // response, the engine must have rejected it.
  void on_command_done(Instant now, NodeId observer, const events::Done& event);
  void on_responded(Instant now, NodeId node, const std::string& name, const std::string& payload);
  void on_acknowledged(Instant now, NodeId node, const std::string& name);

  // Events reported by `observer`.
  void on_query(Instant now, NodeId observer, const events::Query& event);
  void on_ack(Instant now, NodeId observer, std::optional<NodeId> from,
              const events::QueryAck& event);
  void on_response(Instant now, NodeId observer, std::optional<NodeId> from,
                   const events::QueryResponse& event);
  void on_done(Instant now, NodeId observer, const events::QueryDone& event);

  // Returns nullptr if no query with this name was sent.
  const QuerySpec* spec_of(const std::string& name) const;
  bool is_over(const std::string& name) const;
  std::size_t received_by(const std::string& name) const;
  std::size_t responses(const std::string& name) const;
  // Checks a finished query of the fault-free phase. Every reply sent at least `before_the_end`
  // before the query ended must have arrived.
  void expect_replies(Instant now, const std::string& name, Duration before_the_end);
  // Counts the queries of the node's current process that are still open although their timeout
  // expired more than `late` ago.
  std::size_t unfinished(Instant now, NodeId node, Duration late) const;

 private:
  struct Part {                           // one node's part in one query
    std::set<std::uint32_t> generations;  // generations of the processes that received the query
    std::set<std::string> payloads;       // valid response payloads, from any process
    std::optional<Instant> acked_at, responded_at;  // time of the first ack and the first response
    bool ack_received = false, response_received = false;
  };
  struct SentQuery {
    QuerySpec spec;
    NodeId sender{};
    std::uint32_t generation = 0;
    std::optional<Instant> begun, over;
    Instant at{};
    std::map<NodeId, Part> parts;
  };
  SentQuery* find(const std::string& name);
  const SentQuery* find(const std::string& name) const;
  // Returns true if `node`, or any node that has ever hosted it, may have acked the query.
  bool may_have_acked(const SentQuery& sent, NodeId node) const;
  // Returns the open query with this request id. Otherwise records a violation and returns nullptr.
  SentQuery* open_at(Instant now, NodeId observer, std::uint64_t request_id, std::string_view what);
  Part* part_of(Instant now, NodeId observer, SentQuery& sent, std::optional<NodeId> from,
                std::string_view what);

  Violations& violations_;
  std::vector<std::uint32_t> generations_;
  std::vector<std::set<NodeId>> hosts_;
  std::set<NodeId> slow_;  // nodes whose application was ever slow
  std::map<std::string, SentQuery> sent_;
  std::map<std::uint64_t, std::string> names_;  // query names by request id
  std::map<std::uint64_t, std::string> invalid_responses_;
};

}  // namespace starling::sim
