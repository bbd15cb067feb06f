// Implements the RPC command `bench`: selects a sample of members, estimates their clock offsets,
// and relays the client's operations to them (docs/reference/bench.md).
//
// The coordinator sends no load; its RPC client does. It executes one operation at a time. Owned by
// AgentBackend; control thread only.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "agent/bench/clock_offset.h"
#include "agent/bench/participant.h"

namespace starling::agent {

class BenchCoordinator {
 public:
  // All references must outlive the coordinator.
  struct Parts {
    EventLoop& loop;
    DirectDispatcher& dispatcher;
    const MembersMirror& members;
    BenchParticipant& participant;               // the local one
    Duration timeout = std::chrono::seconds(1);  // for one round of calls; below the lease
  };
  using Done = std::function<void(const BenchResponse& response, const std::string& error)>;

  explicit BenchCoordinator(const Parts& parts);
  ~BenchCoordinator() { parts_.loop.cancel(timer_); }
  BenchCoordinator(const BenchCoordinator&) = delete;
  BenchCoordinator& operator=(const BenchCoordinator&) = delete;

  // Calls `done` exactly once, during the call or later. `open` fails if a sampled member does not
  // respond, forbids benchmarks or takes part in another run. Later operations mark such a member
  // in BenchReport::responded instead.
  void execute(const BenchRequest& request, Done done);

 private:
  struct Sampled {
    std::string name;
    std::optional<ReplyTo> address;  // from the last reply; its cookie verifies later calls
    ClockOffset clock;
    std::uint64_t call_id = 0;
    Instant called{};
    std::optional<BenchStatus> status;  // nullopt until the member replies to the current round
    BenchReport report;
  };
  void open(const BenchRequest& request);
  void read_clocks(unsigned rounds_left);
  void open_members();
  // Sends `call` to every sampled member until all have replied or the timeout has passed.
  void begin_round(BenchCall call, std::function<void()> then);
  void send_calls();
  void end_round();
  void on_reply(const std::optional<ReplyTo>& from, BenchReply reply);
  // Returns the first refusal or timeout of the last round, or an empty string.
  std::string round_error() const;
  void respond(const std::string& error);

  const Parts parts_;
  std::uint32_t run_ = 0;
  std::size_t senders_ = 0;
  std::vector<Sampled> sample_;  // the local member is first
  Done done_;                    // set while an operation is in progress

  BenchCall call_;
  std::function<void()> after_round_;  // set while a round is in progress
  Instant deadline_{};
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
