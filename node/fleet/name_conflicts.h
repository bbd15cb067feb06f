// NameConflicts: decides between two members of different cells that have one name.
//
// A View that finds such a pair calls both. Each asks the other how long ago it joined, and logs
// the conflict. The younger one yields. The network's delay counts in favor of the caller, so the
// two never both yield. A hosted member has the age of its host. Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/topology.h"

namespace starling::fleet {

// The request of both calls. The recipient of a name_conflict sends an empty response if it yields.
// That of a name_age responds with its Topology::tenure(), as a u64 of nanoseconds.
struct NameConflict {
  std::string name, rival_cell;
  Endpoint rival;  // the gossip address of the member that is not the recipient

  static constexpr const char* label = "name_conflict";
  static void fields(auto& self, auto&& field) {
    field("name", self.name);
    field("rival_cell", self.rival_cell);
    field("rival", self.rival);
  }
};

class NameConflicts {
 public:
  // A member that yields quits only up to this age, because no vote confirms the rival's claim.
  static constexpr Duration newcomer_time = std::chrono::minutes(5);

  // Both arguments must outlive this object.
  NameConflicts(Topology& topology, Channels& channels);

 private:
  Duration age() const { return topology_.tenure(); }
  CallServer::Options options_for(ChannelKind kind);
  void quit(const std::string& name);
  void ask_rival(const NameConflict& conflict, Reply& reply);

  Topology& topology_;
  Channels& channels_;
  std::map<std::string, member::Timer> quitting_;  // by name
  CallServer conflicts_, ages_;
};

}  // namespace starling::fleet
