// EnginePool: the engines of a swarm and the threads that turn them.
//
// Engine i belongs to thread i mod T and never moves. A thread turns its engines one after the
// other and then rests until a millisecond has passed since it began, unless there is more to do:
// work comes in bursts that way, which saves turns, and adds at most that much to a round trip.
// Owned and driven by one thread, the director's.
//
// The engines can be starved, as if other programs took a share of the processors: a thread that
// has worked for some milliseconds then rests for as long as those would have run.
#pragma once

#include <atomic>
#include <thread>

#include "agent/swarm/engine_plan.h"
#include "agent/swarm/faulty_transport.h"
#include "agent/swarm/swarm_engine.h"

namespace starling::agent::swarm {

class EnginePool {
 public:
  static constexpr Duration rest = std::chrono::milliseconds(1);

  // Opens all ports and makes all engines; the error says which one could not be, and why.
  // `population` must outlive the pool.
  static std::expected<std::unique_ptr<EnginePool>, std::string> create(
      const SwarmOptions& options, const SwimOptions& swim, const SerfOptions& serf,
      unsigned threads, const Population& population);
  ~EnginePool() { stop(); }
  EnginePool(const EnginePool&) = delete;
  EnginePool& operator=(const EnginePool&) = delete;

  // The error says that the system has no thread for us.
  std::optional<std::string> start();
  // Returns when all threads have ended.
  void stop();

  std::uint32_t size() const { return static_cast<std::uint32_t>(engines_.size()); }
  SwarmEngine& at(std::uint32_t index) { return *engines_[index]; }
  Cuts& cuts() { return cuts_; }
  // From now on others take this share of the processors' time; 0: nobody does.
  void starve(double share) { starved_share_.store(share, std::memory_order_relaxed); }
  // What all threads together have been kept from so far.
  Duration starved() const { return Duration(starved_for_.load(std::memory_order_relaxed)); }
  // "memory", "rings", "io_uring", "sockets".
  const std::string& port_name() const { return port_name_; }

 private:
  EnginePool() = default;
  void run(unsigned number);
  // Rests if others have a turn now; `owed`: what they have not had yet.
  void let_others_run(Duration worked, Duration& owed);

  Cuts cuts_;
  std::string port_name_;
  unsigned thread_count_ = 1;
  std::vector<std::unique_ptr<SwarmEngine>> engines_;
  std::atomic<bool> stop_ = false;
  std::atomic<double> starved_share_ = 0;
  std::atomic<Duration::rep> starved_for_ = 0;
  std::vector<std::thread> threads_;
};

}  // namespace starling::agent::swarm
