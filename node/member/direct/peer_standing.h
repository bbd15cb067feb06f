// PeerStanding: asks peers whether they belong to an established cluster and whether they depart,
// and responds to such requests.
//
// A request and its response have the kind and one byte of flags, which is 0 in a request. Owned by
// Member; control thread only.
#pragma once

#include <set>

#include "node/member/commands/timer.h"
#include "node/member/direct/direct_dispatcher.h"

namespace starling::member {

class PeerStanding {
 public:
  // The references must outlive this object.
  PeerStanding(Context& context, DirectDispatcher& direct);

  // Sets whether the member has founded a cluster or joined an established member. Initially true.
  void set_established(bool value) { established_ = value; }
  struct Result {
    std::optional<Endpoint> peer = {};  // an established one
    bool met_new_member = false;
  };
  // Asks random peers of this cluster or cell until one is established, or until `give_up` is true.
  // That is evaluated before each round, so `done` may be called during this call. Replaces a
  // running search.
  void find_established(std::function<bool()> give_up, std::function<void(const Result&)> done);

  // Reports from now on that the member leaves or stops.
  void depart() { departs_ = true; }
  // Asks random peers once. A member that has left receives no gossip about later leaves.
  void ask_peers();
  // Returns true if the peer at `at` has responded, after depart(), that it departs too.
  bool departs(const Endpoint& at) const;

 private:
  struct Search {
    std::function<bool()> give_up;
    std::function<void(const Result&)> done;
    Result result = {};
  };
  void on_response(const ReplyTo& from, Bytes response);
  void continue_search();
  void end_search();

  DirectDispatcher& direct_;
  Timer timer_;
  bool established_ = true, departs_ = false;
  std::optional<Search> search_;
  std::set<Endpoint> departing_;  // grows only during this member's departure
};

}  // namespace starling::member
