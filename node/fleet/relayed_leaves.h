// RelayedLeaves: keeps the leaves of other cells' members that no directory has acked.
//
// If a whole cell leaves while no directory responds, no witness remains in it. Each member
// therefore tells its contacts in other cells, which tell the other bridges of theirs. Directories
// receive these leaves on their feeds. Control thread only.
#pragma once

#include "node/fleet/roster.h"

namespace starling::fleet {

class RelayedLeaves {
 public:
  static constexpr std::size_t leaves_max = 65'536;
  // The time in which subscribers reconnect. It passes only while a directory runs.
  static constexpr Duration lifetime = std::chrono::minutes(5);

  // Receives an encoded RelayedLeave.
  using Send = std::function<void(const std::string&)>;
  // The references must outlive this object. `to_feeds` receives the leaves that arrive by
  // datagram.
  RelayedLeaves(Topology& topology, const Roster& roster, Send to_feeds);
  ~RelayedLeaves() { topology_.cell().direct().read({DirectMessageKind::relayed_leave}, {}); }

  // Tells other cells of this member's leave. The datagrams are not repeated.
  void announce();
  // Keeps an encoded RelayedLeave. Returns false for any other message.
  bool add(Bytes message);
  // Returns true if that process has left, and not before it was last listed as live, which is
  // `age_s` ago. An earlier leave was that of another run.
  bool has(const RelayedLeave& listed) const;
  void send_all(const Send& send) const;

 private:
  std::uint32_t age_s(Instant time) const;
  void expire();

  Topology& topology_;
  const Roster& roster_;
  member::Context& context_;
  std::map<Endpoint, Instant> left_at_;
  Instant lacked_directory_at_ = context_.host.now();
  member::Timer expire_{context_, [this] { expire(); }};
};

}  // namespace starling::fleet
