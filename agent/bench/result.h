// The result of one benchmark run, computed from the members' reports, and the search for the
// highest sustained rate. docs/reference/bench.md defines the terms. Pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/bench/rpc_load.h"
#include "core/base/time.h"

namespace starling::agent {

struct BenchLatency {
  Duration p50{}, p90{}, p99{}, p999{}, max{};
};

// What one member received, or all sampled members together.
struct BenchDelivery {
  std::string member;
  bool responded = true;  // if false, the member's loss is unknown and counts as zero
  std::uint64_t received = 0;
  std::uint64_t lost_with_gap = 0, lost_without_gap = 0;
  std::uint64_t duplicates = 0, reordered = 0;
  BenchLatency latency;
  Duration backlog{};            // BenchReport::backlog_us; the maximum for all members
  Duration clock_uncertainty{};  // the maximum for all members
  bool in_order = true;          // the mode guarantees each sender's order

  // Returns true if every accepted event arrived once, and in order if the mode guarantees that.
  bool intact() const {
    return responded && lost_with_gap + lost_without_gap + duplicates == 0 &&
           (!in_order || reordered == 0);
  }
};

struct BenchLimit {
  std::string kind;    // see docs/reference/bench.md
  std::string member;  // empty for the generator
};

struct BenchResult {
  BenchLoad load;
  std::uint64_t offered = 0, accepted = 0, refused = 0, held_back = 0;
  double throughput = 0;  // events per second at the slowest sampled member
  double coverage = 0;    // share of the accepted events that the responding members received
  // Per event and receiving member; nullopt if there was no such delivery to measure.
  std::optional<double> copies, bytes;
  BenchDelivery total;
  std::vector<BenchDelivery> members;
  std::optional<BenchLimit> limit;  // nullopt if the rate was sustained
};

struct BenchMeasurement {
  BenchLoad load;
  std::uint64_t offered = 0;  // below load.events if the run stopped early
  RpcLoad::Result client;
  Duration client_uncertainty{};  // of the client's offset to the coordinator's clock
  // The reports before and after the load. They list the same members, at least one, in one order.
  std::vector<BenchReport> before, after;
  std::size_t senders = 1;
};
BenchResult evaluate(const BenchMeasurement& measurement);

// Multiplies the rate by four until a run is not sustained, then bisects geometrically.
class RateSearch {
 public:
  explicit RateSearch(std::uint64_t first_rate) : next_(first_rate) {}
  // Returns the rate to try, or nullopt once the highest sustained rate is known within 10 %.
  std::optional<std::uint64_t> next() const { return next_; }
  // Records the result of a run at the rate next().
  void add(const BenchResult& result);

 private:
  std::optional<std::uint64_t> next_;
  std::uint64_t sustained_ = 0;  // the highest sustained rate
  std::uint64_t failed_ = 0;     // the lowest rate that was not sustained; 0 if there is none
};

}  // namespace starling::agent
