// TableCheck: decides when a new member of the backbone lists the whole fleet.
//
// A push/pull proves little: the peer may be as new, and its suspects and failed rows are not
// merged. The member therefore calls an established one on the gossip port, and waits until it
// lists that peer, as many live members, and each of the peer's cells, directories and sequencers.
// It also inherits the failed rows of directories, sequencers and cells without a live bridge,
// which may have lost only the backbone. The engine does not know these rows, so it neither reaps
// them nor applies a forced leave. Each stays in the mirror until a peer no longer lists it and its
// agents ignore a roll call, or until the reconnect timeout has passed since a member first
// inherited it. Control thread only.
#pragma once

#include "node/fleet/name_conflicts.h"
#include "node/fleet/roster.h"

namespace starling::fleet {

// The first response to the caller's Contact. Each further one is a FeedRow to inherit.
struct BackboneState {
  Contact sender;
  std::uint32_t others = 0;     // the live members that do not have the caller's name
  std::vector<Contact> rivals;  // the live member of another cell that has it, if any
  // The low halves of hash_name() of the cells, directories and sequencers among those members.
  std::vector<std::uint32_t> required = {};

  static constexpr const char* label = "backbone_state";
  static void fields(auto& self, auto&& field) {
    field("sender", self.sender);
    field("others", self.others);
    field("rivals", self.rivals);
    field("required", self.required);
  }
};

// Returns true for the versions of an inherited row.
inline bool is_inherited(const Versions& versions) {
  return versions.protocol_max == 0;
}

// Removes the member from the backbone's mirror if its row is inherited, and then returns true.
bool reap_inherited(member::MembersMirror& table, std::string_view name);

class TableCheck {
 public:
  // The arguments must outlive this object.
  TableCheck(Topology& topology, Channels& channels, RollCalls& roll_calls, const Roster& roster);

 private:
  member::MembersMirror& table() { return topology_.backbone()->mirror(); }
  std::optional<Contact> own_contact();
  void serve(Bytes request, Reply& reply);
  void call();
  void on_end(std::string_view error);
  bool confirm();
  void report_rival(const Contact& rival);
  void inherit(member::MemberView row);
  void review();
  void call_rolls();
  std::uint64_t expiry_of(const member::MemberView& row);

  Topology& topology_;
  Channels& channels_;
  RollCalls& roll_calls_;
  const Roster& roster_;
  CallServer server_;
  std::unique_ptr<Call> call_;
  std::vector<std::string> responses_;  // of the latest call
  std::optional<BackboneState> state_;  // the first of them, once all have arrived
  std::list<Call> conflicts_;
  std::map<std::string, std::unique_ptr<RollCall>> inherited_;  // by name
  member::Timer review_;
  member::CallbackHandle roles_, backbone_;
};

}  // namespace starling::fleet
