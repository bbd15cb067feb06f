// A workload that sends queries and simulates the applications that respond to them.
//
// An application evaluates the tag filters, then responds like a handler script: at once or late,
// sometimes twice or with an oversized payload. QueryChecker checks the results. The workload
// replaces the world's event hook. Owned by a campaign; single-threaded.
#pragma once

#include "sim/world/world.h"

namespace starling::sim {

class QueryWorkload {
 public:
  QueryWorkload(World& world, Random random);
  QueryWorkload(const QueryWorkload&) = delete;
  QueryWorkload& operator=(const QueryWorkload&) = delete;

  // Sends a query, whose name must be unique. Returns false if the node is not running or its
  // command ring is full.
  bool send_query(NodeId sender, const QuerySpec& spec);

 private:
  void on_query(NodeId node, const events::Query& event);
  struct PendingResponse {
    NodeId node{};
    std::uint32_t generation = 0;
    std::uint64_t query = 0;  // the engine's number for the query
    Instant deadline{};
    std::string name, payload;
    bool again = false;
  };
  void send_response(const PendingResponse& response);

  World& world_;
  Random random_;
};

}  // namespace starling::sim
