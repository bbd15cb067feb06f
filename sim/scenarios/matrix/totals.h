// The combined measurements of several runs. Value type.
#pragma once

#include <algorithm>
#include <numeric>
#include <vector>

#include "core/base/percentile.h"
#include "sim/scenarios/matrix/result.h"

namespace starling::sim::matrix {

struct Totals {
  void add(const Measures& run) {
    ++runs;
    false_failures += run.false_failures;
    false_failures_max = std::max(false_failures_max, run.false_failures);
    member_hours += run.member_hours;
    victims = std::max(victims, run.victims);
    if (run.known_s) known_s.insert(std::ranges::upper_bound(known_s, *run.known_s), *run.known_s);
    peak = std::max(peak, run.peak);
    probe_peak = std::max(probe_peak, run.probe_peak);
    mean_per_s += (run.mean_per_s - mean_per_s) / static_cast<double>(runs);
  }
  // These three return 0 if no run had a victim.
  double known_s_max() const { return known_s.empty() ? 0 : known_s.back(); }
  double known_s_median() const {
    return (median(known_s) + percentile(known_s, 0.5, std::negate{})) / 2;  // both middle values
  }
  double known_s_mean() const {
    const double sum = std::accumulate(known_s.begin(), known_s.end(), 0.0);
    return known_s.empty() ? 0 : sum / static_cast<double>(known_s.size());
  }

  std::size_t runs = 0;
  std::uint64_t false_failures = 0;
  std::uint64_t false_failures_max = 0;  // in one run
  double member_hours = 0;
  std::size_t victims = 0;
  std::vector<double> known_s;  // ascending
  std::uint64_t peak = 0;
  std::uint64_t probe_peak = 0;
  double mean_per_s = 0;
};

}  // namespace starling::sim::matrix
