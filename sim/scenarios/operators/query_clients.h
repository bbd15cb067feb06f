// Clients that send queries, and handlers that respond at once. They check the guarantee Complete
// queries. Single-threaded.
#pragma once

#include "sim/scenarios/operators/site.h"

namespace starling::sim {

class QueryClients final : private Client {
 public:
  QueryClients(Site& site, Random random) : Client(site.world()), site_(site), random_(random) {}

  // Queries all members, one rack, or up to two members by name.
  void send(NodeId node);
  // Lists the keys of all members, which is a query too.
  void list_keys(NodeId node);
  // Returns a query of a running process that has not ended, if there is one.
  std::optional<Violation> unfinished() const;

 private:
  struct Sent {
    ProcessId sender;
    Instant at{};
    std::set<NodeId> targets = {}, acks = {}, responses = {};
    std::set<ProcessId> handled = {};
    bool ended = false;
  };
  void on_query(NodeId node, const member::SeenQuery& query) override;
  void on_reply(const std::string& name, std::set<NodeId> Sent::*kind, std::string_view from);
  void on_end(const std::string& name);

  Site& site_;
  Random random_;
  std::map<std::string, Sent> sent_;  // by name
};

}  // namespace starling::sim
