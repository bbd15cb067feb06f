// FleetMajority: keeps a directory or subscriber from dropping members on the verdict of a cell
// that is itself cut off from the fleet.
//
// A failure that a cell reports is unconfirmed until most of a sample of the fleet has responded to
// a later roll call. That normally takes one round trip. Control thread only.
#pragma once

#include "node/fleet/cell_majority.h"

namespace starling::fleet {

class FleetMajority final : member::Service {
 public:
  // After contact has returned, a member gets as long to refute its failure as the outage has
  // lasted since that failure, but at most this long.
  static constexpr Duration recovery_time = std::chrono::seconds(90);

  // A sample of the other members of the fleet.
  struct Voters {
    std::vector<Endpoint> agents;  // distinct gossip addresses, at most RollCall::agents_max
    std::size_t unknown = 0;       // voters without a known address, which count as silent
    std::size_t failed = 0;        // voters whose own failures are unconfirmed
  };
  enum class Verdict : std::uint8_t {
    confirmed,  // or no failure is known
    pending,    // its first roll call is open
    retained,   // for at most CellMajority::minority_time
  };
  struct Callbacks {
    std::function<Voters()> sample;
    // Reports that a roll call has changed a verdict. It may remove() that name.
    std::function<void(const std::string& name, Verdict)> on_verdict;
  };

  // `cell` and `calls` must outlive this object.
  FleetMajority(member::Member& cell, RollCalls& calls, Callbacks callbacks);
  ~FleetMajority() override { cell_.detach(*this); }

  // Starts to confirm a member's failure, unless this agent has seen its process exit. The caller
  // must remove() it before it drops the row.
  void add(std::string_view name);
  // Like add(), but no roll call confirms the failure, because a directory has found no majority.
  void retain(std::string_view name);
  // Lets roll calls confirm those failures again, because that directory is gone.
  void forget_directory();
  void remove(std::string_view name);
  Verdict verdict(std::string_view name) const;
  // Returns true if most voters, including the failed ones, responded to the last roll call. A
  // failure can also be confirmed without that, such as by its age.
  bool has_majority() const { return has_majority_; }
  // Passes has_majority() to `done` after the next roll call. Concurrent requests share it.
  using Polled = std::function<void(bool has_majority)>;
  void poll(Polled done);
  // Returns the number of failures with Verdict::pending.
  std::size_t pending() const { return pending_; }

 private:
  struct Failure {
    Instant at;
    Verdict verdict = Verdict::pending;
    bool by_directory = false;  // see retain()
  };

  void on_member(const events::Member& event) override;
  void on_trace(const events::Trace& trace) override;
  bool take(const events::User&) override { return false; }
  void check();
  void finish(Instant began, bool confirms);

  member::Member& cell_;
  member::Host& host_;
  RollCalls& calls_;
  const Callbacks callbacks_;
  std::map<std::string, Failure, std::less<>> failures_;
  std::set<std::string, std::less<>> exited_;  // until the next event of each member
  std::vector<Polled> polls_;                  // for the next roll call
  std::size_t pending_ = 0;
  bool has_majority_ = false;
  // Some failures have been confirmed without a majority. Until the others have ended too, the
  // remaining voters would make a minority look like the majority.
  bool lacks_voters_ = false;
  Instant minority_at_{};  // the end of the last roll call without a majority
  std::unique_ptr<RollCall> call_;
  member::Timer check_;
};

}  // namespace starling::fleet
