// Runs each experiment repeatedly on a thread pool and collects the statistics.
//
// The seed of run i depends only on the plan's seed, the experiment and i, so results do not depend
// on the thread count or on other experiments. With production engines, one cluster handles all
// events in sequence and has a single seed.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sim/lab/experiment.h"

namespace starling::agent::lab {

using sim::lab::Experiment;

// A curve records the time at which the event had spread to each of `curve_points` shares of the
// members. missing_at() returns the share that still lacks the event at `point`. The points are
// spaced logarithmically, from all members but one down to one member.
inline constexpr std::size_t curve_points = 200;
double missing_at(std::size_t point, std::uint32_t members);

// The data to keep from each run in addition to the summary statistics.
enum class Keep : std::uint8_t {
  summary,
  curves,    // `curve`: 200 points, regardless of the cluster size
  arrivals,  // `arrivals_us`: one time per member
};

struct RunStats {
  std::uint32_t eligible = 0;  // members that were up during the whole run
  std::uint32_t reached = 0;   // eligible members that received the event
  std::uint32_t repaired = 0;  // members that received the event through a probe
  // Time until a share of the members had the event; nullopt if that share was never reached.
  std::optional<Duration> p50, p999, last;  // 50 %, 99.9 %, 100 %
  std::vector<std::optional<Duration>> curve;
  std::vector<std::uint32_t> arrivals_us;
  // Mean amounts sent per member.
  double pushed = 0, copies = 0, ids = 0, packets = 0, bytes = 0;

  double missed() const { return 1 - static_cast<double>(reached) / eligible; }
};
RunStats run_of(sim::lab::Outcome&& outcome, const Experiment& experiment, Keep keep);

// An experiment and its runs, ordered by run number.
struct Series {
  Experiment experiment;
  std::vector<RunStats> runs;

  double mean(double RunStats::*metric) const;
  double missed() const;
  // The `share` quantile of a time over the runs; nullopt if too few runs have that time.
  std::optional<Duration> time(std::optional<Duration> RunStats::*metric, double share = 0.5) const;
  std::optional<Duration> time_at(std::size_t point, double share) const;
};

struct Progress {
  double share = 0;          // 0..1, weighted by the estimated work per run
  const Experiment* newest;  // the experiment of the most recently completed run
};

struct RunPlan {
  std::uint32_t runs = 20;
  std::uint64_t seed = 1;
  unsigned threads = 1;
  Keep keep = Keep::summary;
  bool engines = false;  // production engines instead of the model: sim/lab/engines.h
};

// Calls `on_progress` on the calling thread a few times per second.
std::vector<Series> run_all(std::span<const Experiment> experiments, const RunPlan& plan,
                            const std::function<void(const Progress&)>& on_progress);

// Returns the number of threads, at most `requested`, whose runs fit into memory, or an error if
// not even one run fits. `memory_bytes` is 0 if the available memory is unknown.
std::expected<unsigned, std::string> threads_for(std::span<const Experiment> experiments,
                                                 bool engines, unsigned requested,
                                                 std::uint64_t memory_bytes);

}  // namespace starling::agent::lab
