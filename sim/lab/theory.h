// Results from gossip theory, and statistical tests that compare two sets of runs. All functions
// are pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sim/lab/experiment.h"

namespace starling::sim::lab {

// Returns the share of members that never receive the event if each member sends m = `messages` on
// average, with loss probability p: e^(-m(1-p)). This holds for any rule (Demers et al. 1987).
double missed_share(double messages, double loss);

// Returns the share s of members that never receive the event if each receiver forwards it once to
// F = `fanout` peers, with loss probability p and no hop limit: the solution below 1 of s =
// e^(-F(1-p)(1-s)).
double residue(double fanout, double loss);

// Returns the round in which the last member is reached, with a fan-out of 3 (Pittel 1987).
double last_round_of_count(std::uint32_t members);

struct Mean {
  double value = 0;
  double error = 0;      // standard error
  double freedom = 1e9;  // degrees of freedom: the number of values minus one
};
Mean mean_of(std::span<const double> values);

// Returns the two-sided p-value for the hypothesis that both means are equal.
double p_value_of_difference(const Mean& a, const Mean& b);

// Returns true if the means differ by at most three standard errors, or by `share` of the larger.
bool agree(const Mean& a, const Mean& b, double share = 0);

// The share of members that had the event at each of several times. Compared curves use the same
// times.
using Curve = std::vector<float>;
Curve curve_of(const Outcome& outcome, std::span<const std::uint32_t> times_us);
// Returns `count` times at which to compare curves: the quantiles of the pooled arrivals.
std::vector<std::uint32_t> comparison_times(std::span<const Outcome> outcomes, std::size_t count);

// Returns the p-value for the hypothesis that both sets of runs have the same distribution. The
// statistic is the Kolmogorov-Smirnov distance of the mean curves. Arrivals within a run are
// correlated, so this is a permutation test over whole runs.
double p_value_of_curves(std::span<const Curve> a, std::span<const Curve> b, std::uint64_t seed);

}  // namespace starling::sim::lab
