// Converts cumulative counters into Serf's metrics once per second.
//
// Serf emits a metric for every message, probe and snapshot line. Here the packet path has no
// metrics calls: the engine and the snapshot keep cumulative counts and sums, and Meter
// reports the difference from the previous reading. Owned by the agent; control thread only.
#pragma once

#include <cstdint>
#include <string_view>

#include "agent/status/metrics.h"
#include "core/api/counters.h"
#include "node/state/snapshot.h"

namespace starling::agent {

class Meter {
 public:
  static constexpr Duration interval = std::chrono::seconds(1);

  explicit Meter(Metrics& metrics) : metrics_(metrics) {}

  void read_engine(const starling::Stats& stats);
  void read_snapshot(const node::Snapshot::Timings& timings);
  // Reports the memory use of this process.
  void read_process();

 private:
  using Counter = std::uint64_t Counters::*;
  std::uint64_t since(const Counters& counters, Counter counter) const {
    return counters.*counter - counters_.*counter;
  }
  void count_since(const Counters& counters, std::string_view name, Counter counter);
  void read_counts(const Counters& counters);
  void read_sums(const Counters& counters);

  Metrics& metrics_;
  Counters counters_;  // values at the previous reading
  node::Snapshot::Timings timings_;
  unsigned process_readings_ = 0;
  double allocated_bytes_ = 0;
};

}  // namespace starling::agent
