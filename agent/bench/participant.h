// This agent's part in a benchmark run: it counts events, and sends load if the coordinator asks.
//
// A member takes part in one run at a time. Each call of the coordinator renews a lease. When the
// lease expires, the member stops its load and accepts another run, so a client that dies leaves no
// load behind. Only `clock` is accepted from an unverified address. Owned by AgentBackend; control
// thread only.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/bench/generator.h"
#include "agent/bench/messages.h"
#include "agent/bench/tally.h"
#include "agent/host/engine_runner.h"
#include "node/member/direct/direct_dispatcher.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class BenchParticipant {
 public:
  // All references must outlive the participant.
  struct Parts {
    EngineRunner& engine;
    DirectDispatcher& dispatcher;
    const MembersMirror& members;
    std::string own_name;
    bool disabled = false;  // refuse every call
    Duration lease = std::chrono::seconds(3);
    order::Ordering* ordering = nullptr;  // null: refuse ordered load
    std::uint64_t gossip_rate_max = 0;    // for BenchReport
  };
  // Calls of peers that wait for the engine. Further ones are dropped, and the coordinator retries.
  static constexpr std::size_t calls_max = 16;

  explicit BenchParticipant(Parts parts);
  ~BenchParticipant() { parts_.engine.loop().cancel(timer_); }
  BenchParticipant(const BenchParticipant&) = delete;
  BenchParticipant& operator=(const BenchParticipant&) = delete;

  // Executes a valid `call`. Calls `respond` at most once, during the call or later. It is not
  // called if the engine has too many requests for statistics.
  using Respond = std::function<void(BenchReply reply)>;
  void execute(const BenchCall& call, Respond respond);

  // Returns true while a run holds the lease.
  bool busy() const { return run_ && run_->leased; }
  const std::string& name() const { return parts_.own_name; }
  BenchTally& tally() { return tally_; }

 private:
  struct Run {
    std::uint32_t id = 0;
    std::uint16_t senders = 0;
    Duration offset{};
    bool leased = true;
    std::shared_ptr<BenchGenerator> generator;  // null unless this member sends load
  };
  void on_call(const ReplyTo& from, Bytes message);
  BenchStatus apply(const BenchCall& call);
  void release();
  BenchReport report(const starling::Stats& stats, BenchOperation operation) const;

  const Parts parts_;
  BenchTally tally_;
  std::optional<Run> run_;
  EventLoop::TimerId timer_ = 0;
  std::size_t calls_ = 0;
};

}  // namespace starling::agent
