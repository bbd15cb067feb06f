// FleetVote: lets the fleet vote on a silent member if its cell has no majority.
//
// If half of a cell fails at once, the survivors cannot tell that from their own isolation. An
// observer therefore also asks a directory. The directory responds once a roll call has reached
// most of the fleet, which shows that the observer is not isolated. It ends the call successfully
// if the member has since ignored the roll calls that the observer has acked. The observer then
// declares the member failed. It also requests a census, in which the directory names all
// silent agents of the cell. The observers on the backbone ask likewise, because a minority of the
// bridges can stand for most of the fleet. Control thread only.
#pragma once

#include "node/fleet/view.h"

namespace starling::fleet {

struct VoteRequest {
  std::string observer, member;  // without a member, the call ends with its response
  bool on_backbone = false;

  static constexpr const char* label = "vote_request";
  static void fields(auto& self, auto&& field) {
    field("observer", self.observer, field::Sized{.max = 1024});
    field("member", self.member, field::Sized{.max = 1024});
    field("on_backbone", self.on_backbone);
  }
};

class FleetVote {
 public:
  // The arguments must outlive this object.
  FleetVote(Topology& topology, Channels& channels, const Roster& roster, RollCalls& roll_calls,
            View& view);

  // The votes that this agent requests as a member of one cluster.
  class Observer final : member::Service {
   public:
    Observer(FleetVote& fleet, member::Member& cluster);
    ~Observer() override { cluster_.detach(*this); }
    // Returns true if the fleet's majority is on this agent's side of the silence of `name`. After
    // a quorum probe of that member, only a response to a later request counts.
    bool supports(std::string_view name) const;

   private:
    struct Vote {
      std::unique_ptr<Call> call;             // null once it has ended
      Instant supported_at = Instant::min();  // the last response
      Duration lifetime{};                    // of a response
    };
    void on_member(const events::Member& event) override;
    void on_trace(const events::Trace& trace) override;
    bool take(const events::User&) override { return false; }
    // `round` is the length of a round of the member's running quorum probe, or zero.
    void ask(const std::string& name, Duration round);
    Instant now() const { return fleet_.channels_.context().host.now(); }

    FleetVote& fleet_;
    member::Member& cluster_;
    std::map<std::string, Vote, std::less<>> votes_;  // by member
    Instant refused_at_ = Instant::min();             // the end of the last failed call
  };
  const Observer& in_cell() const { return in_cell_; }
  const std::optional<Observer>& on_backbone() const { return on_backbone_; }  // while it runs
  // Returns the options of a call that succeeds if a directory reaches most of the fleet.
  Call::Options majority_call() const;

 private:
  // The directory's state of one call.
  struct Ballot {
    Endpoint member, observer;
    std::string cell;  // of both, or empty; an agent of another may have taken the member's address
    unsigned passes = 0;
  };

  void request_census(const Endpoint& directory);
  void confirm_silent();
  bool serves() const { return topology_.options().directory && !view_.loading(); }
  void serve_census(Bytes caller, const std::shared_ptr<Reply>& reply);
  void serve(Bytes message, const std::shared_ptr<Reply>& reply);
  void start_pass(const std::weak_ptr<Reply>& call, Ballot ballot);

  Topology& topology_;
  Channels& channels_;
  const Roster& roster_;
  RollCalls& roll_calls_;
  View& view_;
  std::unique_ptr<Call> census_;
  std::deque<std::string> silent_;  // its names that the engine has yet to check
  std::map<std::string, std::weak_ptr<RollCall>> censuses_;  // on a directory, by cell
  member::Timer confirm_silent_;
  CallServer census_server_, server_;
  Observer in_cell_{*this, topology_.cell()};
  std::optional<Observer> on_backbone_;
  member::CallbackHandle backbone_;
};

}  // namespace starling::fleet
