// Counts the benchmark events that this agent receives, and measures their latency.
//
// Holds no memory while no run is open. Owned by BenchParticipant; control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "agent/api/bench_requests.h"
#include "agent/base/histogram.h"
#include "core/api/events.h"

namespace starling::agent {

// The quantiles of BenchReport::latency_us, in ten-thousandths. A whole histogram does not fit in a
// direct message. The steps are 2 % up to p90, 1 % up to p99, and 0.1 % above it.
inline constexpr auto bench_quantiles = [] {
  std::array<std::uint64_t, 64> quantiles{};
  std::uint64_t last = 0;
  for (std::uint64_t& quantile : quantiles) {
    quantile = last += last < 9'000 ? 200 : last < 9'900 ? 100 : 10;
  }
  return quantiles;
}();
static_assert(bench_quantiles.back() == 10'000);

// Adds the latencies of `report` to `histogram`. Each event counts as the next higher quantile.
void add_latencies(const BenchReport& report, Histogram& histogram);

class BenchTally {
 public:
  // The newest ranges of missing events are remembered per sender. A late event outside them counts
  // as a duplicate. Gossip delivers no such event, because members keep only 512 Lamport times.
  static constexpr std::size_t holes_max = 1'024;

  // Starts counting from zero. `offset` is the coordinator's clock minus the local clock.
  // `sender_hashes` holds the hash_name() of each sender.
  void open(std::uint32_t run, Duration offset, std::span<const std::uint64_t> sender_hashes);
  void close() { run_.reset(); }

  // Ignores events of other runs. `polled` is Event::at, which identifies the batch: the tally
  // reads the clock once per batch, and at least once per 64 events.
  void take(Instant polled, const events::User& event);
  // Counts the gap if it concerns a sender of the run. It may include that sender's other events.
  void take(const events::Gap& gap);

  // Returns a report with the fields of a receiver.
  BenchReport report() const;

 private:
  struct Sender {
    std::uint64_t hash = 0;
    std::uint64_t next = 0;
    std::map<std::uint64_t, std::uint64_t> holes;  // the end (exclusive) and the start of a range
    // Removes `sequence` from the holes. Returns false if it is in none.
    bool fill(std::uint64_t sequence);
  };
  struct Run {
    std::uint32_t id = 0;
    Duration offset{};
    std::vector<Sender> senders;
    BenchReport counts;
    Histogram latency;
    Duration tail_latency_min = Duration::max();
    Instant polled{};
    unsigned clock_uses_left = 0;
  };
  std::unique_ptr<Run> run_;
};

}  // namespace starling::agent
