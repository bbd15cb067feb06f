// LeaveNotices: tells the directories of a member's leave without its bridges.
//
// If a whole cell leaves, its feeds end before its last members do. A directory reports a member
// that it no longer finds as left only if it has this evidence. Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/messages.h"

namespace starling::fleet {

// The member's end. A directory that does not respond delays the leave by less than a second.
class LeaveAnnouncement {
 public:
  // `channels` must outlive this object. `directories` are gossip addresses.
  LeaveAnnouncement(Channels& channels, const std::string& name,
                    std::span<const Endpoint> directories);

  bool finished() const { return pending_ == 0; }

 private:
  std::size_t pending_;
  std::list<Call> calls_;
};

// The directory's end.
class LeaveNotices {
 public:
  // A notice is kept for at least this long, and at most twice as long. It covers a leave and the
  // replacement of the cell's bridges.
  static constexpr Duration lifetime = std::chrono::minutes(1);

  // Accepts only the names in `rows`. The arguments must outlive this object.
  LeaveNotices(Channels& channels, member::MembersMirror& rows);

  // Returns true if the process at this gossip address has announced its leave since it last
  // joined. The notice also covers the members that it hosts.
  bool has(const Endpoint& process) const;

 private:
  void serve(Bytes name, Reply& reply);
  void expire();

  member::MembersMirror& rows_;
  std::set<Endpoint> recent_, older_;
  CallServer server_;
  member::Timer expire_;
  member::CallbackHandle joins_;
};

}  // namespace starling::fleet
