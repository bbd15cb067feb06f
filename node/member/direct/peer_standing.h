// PeerStanding: asks peers whether they can vouch for a cluster, or for the data of a member that
// leaves, and responds to such requests.
//
// A request and its response have the kind and one byte of flags, which is 0 in a request. Owned by
// Member; control thread only.
#pragma once

#include <list>
#include <set>

#include "core/base/endpoint.h"
#include "node/member/commands/timer.h"
#include "node/member/direct/direct_dispatcher.h"

namespace starling::member {

class PeerStanding {
 public:
  // Append only: the values are part of the wire protocol.
  enum Flag : std::uint8_t {
    established = 1,  // the member has founded a cluster, or has joined an established member
    staying = 2,      // it has not begun to leave or to stop
    leaving = 4,      // it has begun to broadcast its leave
  };
  static constexpr Duration request_interval = std::chrono::milliseconds(100);

  // The references must outlive this object.
  PeerStanding(Context& context, DirectDispatcher& direct);

  // Sets a flag of the local member. Initially it is established and staying.
  void set(Flag flag, bool value) {
    own_ = static_cast<std::uint8_t>(value ? own_ | flag : own_ & ~flag);
  }
  struct Result {
    std::optional<Endpoint> peer = {};  // that has the flag
    std::set<Endpoint> others = {};     // that have responded without it
  };
  using GiveUp = std::function<bool(const Result& so_far)>;
  using Done = std::function<void(const Result&)>;
  // Asks random peers of this cluster or cell until one has `flag`, or until `give_up` is true.
  // That is evaluated before each round, so `done` may be called during this call.
  void find_peer(Flag flag, GiveUp give_up, Done done);
  // Members that have left receive no gossip, so one that leaves keeps asking for later leaves.
  void watch_leaves(bool watches);
  // True if the peer at `at` has responded that it leaves, while this member watched.
  bool is_leaving(const Endpoint& at) const { return leavers_.contains(key_of(at)); }
  // The form in which Result::others has an endpoint.
  static Endpoint key_of(const Endpoint& at) { return {unmapped(at.address), at.port}; }

 private:
  struct Search {
    Flag flag;
    GiveUp give_up;
    Done done;
    Result result = {};
  };
  void ask();
  void end_searches(const std::function<bool(Search&)>& ends);

  DirectDispatcher& direct_;
  Timer timer_;
  std::uint8_t own_ = established | staying;
  std::list<Search> searches_;
  bool watches_ = false;
  std::set<Endpoint> leavers_;
};

}  // namespace starling::member
