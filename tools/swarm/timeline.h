// Timeline: a bounded time series of a run's statistics.
//
// Owned by the controller's thread. At samples_max samples, it drops every second sample and
// doubles the sampling interval.
#pragma once

#include <span>
#include <vector>

#include "tools/swarm/swarm_engine.h"

namespace starling::agent::swarm {

// The resident memory and CPU time of this process.
struct ProcessUsage {
  std::uint64_t resident_bytes = 0;
  Duration cpu_time{};
};
ProcessUsage process_usage();

struct Sample {
  Duration at{};  // relative to the start of the run
  // Live members per engine: minimum, maximum and mean over the running engines.
  std::uint32_t known_min = 0, known_max = 0;
  double known_mean = 0;
  double packets = 0, bytes = 0, probes = 0;  // sent per second, summed over all engines
  double cpu_cores = 0;                       // CPU use, in cores
  std::uint64_t queued = 0;                   // updates waiting in the gossip queues
  std::uint64_t suspicions = 0;               // currently active, summed over all engines
  std::uint64_t failures = 0, false_failures = 0, refutations = 0;  // cumulative
  std::uint64_t packets_lost = 0;  // cumulative: unsent for lack of buffers, or dropped on receipt
  std::uint64_t resident_bytes = 0;
};

class Timeline {
 public:
  static constexpr std::size_t samples_max = 2'000;
  static constexpr Duration first_interval = std::chrono::milliseconds(500);

  // Computes and returns a sample at `now`. Rates refer to the time since their last computation
  // and are zero in the first sample. Stores the sample if the sampling interval has elapsed.
  const Sample& take(Instant now, std::span<const Snapshot> engines, const ProcessUsage& usage);
  const Sample& newest() const { return newest_; }
  const std::vector<Sample>& samples() const { return samples_; }

 private:
  struct Totals {
    std::uint64_t packets = 0, bytes = 0, probes = 0;
    Duration cpu_time{};
    Instant at{};
    Instant reports_at{};  // the mean time of the engines' snapshots
  };
  void keep();

  Instant begin_{};
  bool begun_ = false;
  Totals before_;
  Sample newest_;
  Duration interval_ = first_interval;
  Instant next_{};
  std::vector<Sample> samples_;
};

}  // namespace starling::agent::swarm
