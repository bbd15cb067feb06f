// PeerStanding: asks peers whether they belong to an established cluster and whether they leave,
// and responds to such requests.
//
// Owned by Member; control thread only.
#pragma once

#include <set>

#include "node/member/commands/timer.h"
#include "node/member/direct/direct_dispatcher.h"
#include "node/member/mirror/mirror.h"
#include "wire/fields.h"

namespace starling::member {

struct StandingRequest {
  bool lists_failed = false;  // see PeerStanding::ask_peers()

  static constexpr const char* label = "standing_request";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::standing_request, field::Constant{});
    field("lists_failed", self.lists_failed);
    field("padding", 4U, field::Padding{});
  }
};

struct Standing {
  bool established = true;  // the member has founded a cluster or joined an established member
  bool leaves = false;
  std::uint32_t members = 0;  // the live ones that it lists

  static constexpr const char* label = "standing";
  static void fields(auto& self, auto&& field) {
    field("kind", DirectMessageKind::standing, field::Constant{});
    field("established|leaves", std::tie(self.established, self.leaves), field::Flags{});
    field("members", self.members);
  }
};

class PeerStanding {
 public:
  // The references must outlive this object.
  // `on_failed_peers` is called for each request with `lists_failed`.
  PeerStanding(Context& context, DirectDispatcher& direct, const MembersMirror& mirror,
               std::function<void()> on_failed_peers);

  void set_established(bool value) { own_.established = value; }
  struct Result {
    std::optional<Endpoint> peer = {};  // an established one
    std::uint32_t members = 0;          // the live ones that it lists
    bool met_new_member = false;
  };
  // Asks random peers of this cluster or cell until one is established, or until `give_up` is true.
  // That is evaluated before each round, so `done` may be called during this call. Replaces a
  // running search.
  void find_established(std::function<bool()> give_up, std::function<void(const Result&)> done);

  // Reports from now on that the member leaves.
  void begin_leave() { own_.leaves = true; }
  // Asks random peers once. A member that has left receives no gossip about later leaves.
  // `lists_failed` is true if it leaves and may be cut off, which a newer peer cannot know.
  void ask_peers(bool lists_failed = false);
  // Asks an agent of another cell once.
  void ask_remote_peer(const Endpoint& gossip);
  // Records, after begin_leave(), that the peer at `at` continues in another cell.
  void record_move(const Endpoint& at);
  bool has_moved(const Endpoint& at) const;  // see record_move()
  // Returns true if the peer at `at` has moved, or has responded after begin_leave() that it leaves
  // too.
  bool leaves(const Endpoint& at) const;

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
  Standing own_;
  std::optional<Search> search_;
  std::set<Endpoint> leaving_, moved_;  // they grow only during this member's leave
};

}  // namespace starling::member
