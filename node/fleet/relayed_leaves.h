// RelayedLeaves: keeps the leaves of other cells' members that no directory has acked.
//
// If a whole cell leaves while no directory runs, no witness remains in it. Each member therefore
// tells its contacts in other cells, which tell the other bridges of theirs. A directory receives
// these leaves ahead of each snapshot. Control thread only.
#pragma once

#include "node/fleet/roster.h"

namespace starling::fleet {

class RelayedLeaves {
 public:
  static constexpr std::size_t leaves_max = 65'536;
  // The time in which subscribers reconnect. It passes only while a directory runs.
  static constexpr Duration lifetime = std::chrono::minutes(5);

  // The arguments must outlive this object.
  RelayedLeaves(Topology& topology, const Roster& roster);
  ~RelayedLeaves() { topology_.cell().direct().read({DirectMessageKind::relayed_leave}, {}); }

  // Tells other cells of this member's leave. The datagrams are not repeated.
  void announce();
  // Keeps an encoded RelayedLeave. Returns false for any other message.
  bool add(Bytes message);
  // Returns true if it keeps this encoded RelayedLeave.
  bool has(std::string_view message) const { return expires_at_.contains(message); }
  void send_all(Channel& feed) const;

 private:
  void expire();

  Topology& topology_;
  const Roster& roster_;
  member::Context& context_;
  std::map<std::string, Instant, std::less<>> expires_at_;  // by message
  member::Timer expire_{context_, [this] { expire(); }};
};

}  // namespace starling::fleet
