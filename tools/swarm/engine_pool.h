// EnginePool: the engines of a swarm and the threads that poll them.
//
// Engine i always runs on thread i mod T. A thread polls its engines in sequence. Unless work
// remains, it then sleeps until 1 ms after the start of the pass. This batches work into fewer
// polls and adds at most 1 ms to a round trip. Only the controller's thread uses the pool.
//
// The pool can simulate CPU starvation: after a few milliseconds of work, a thread sleeps for the
// time that competing programs would have run.
#pragma once

#include <atomic>
#include <thread>

#include "tools/swarm/engine_plan.h"
#include "tools/swarm/faulty_transport.h"
#include "tools/swarm/swarm_engine.h"

namespace starling::agent::swarm {

class EnginePool {
 public:
  static constexpr Duration rest = std::chrono::milliseconds(1);

  // Opens all transports and creates all engines. The error names the engine that failed and the
  // cause. `population` must outlive the pool.
  static std::expected<std::unique_ptr<EnginePool>, std::string> create(
      const SwarmOptions& options, const SwimOptions& swim, const SerfOptions& serf,
      unsigned threads, const Population& population);
  ~EnginePool() { stop(); }
  EnginePool(const EnginePool&) = delete;
  EnginePool& operator=(const EnginePool&) = delete;

  // Starts the threads. Returns an error if a thread cannot be created.
  std::optional<std::string> start();
  // Stops and joins all threads.
  void stop();

  std::uint32_t size() const { return static_cast<std::uint32_t>(engines_.size()); }
  SwarmEngine& at(std::uint32_t index) { return *engines_[index]; }
  NetworkFaults& faults() { return faults_; }
  // Withholds this share of CPU time from the engines from now on. 0 ends the starvation.
  void starve(double share) { starved_share_.store(share, std::memory_order_relaxed); }
  // The CPU time withheld so far, summed over all threads.
  Duration starved() const { return Duration(starved_for_.load(std::memory_order_relaxed)); }
  // "memory", "io_uring", "sockets".
  const std::string& transport_name() const { return transport_name_; }

 private:
  EnginePool() = default;
  void run(unsigned number);
  // Sleeps to simulate starvation. `owed` accumulates the sleep time that is still due.
  void simulate_starvation(Duration worked, Duration& owed);

  NetworkFaults faults_;
  std::string transport_name_;
  unsigned thread_count_ = 1;
  std::vector<std::unique_ptr<SwarmEngine>> engines_;
  std::atomic<bool> stop_ = false;
  std::atomic<double> starved_share_ = 0;
  std::atomic<Duration::rep> starved_for_ = 0;
  std::vector<std::thread> threads_;
};

}  // namespace starling::agent::swarm
