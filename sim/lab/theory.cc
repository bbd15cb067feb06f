#include "sim/lab/theory.h"

#include <algorithm>
#include <cmath>

namespace starling::sim::lab {
namespace {

// The permutation test stops once this many permutations have given at least the observed distance.
// Smaller p-values therefore get more permutations (Besag and Clifford 1991).
constexpr std::uint32_t extreme_count_max = 20;
constexpr std::uint32_t permutations_max = 50'000;

// Returns the largest distance between the mean of the first `count` curves and that of the rest.
double distance(std::span<const Curve* const> curves, std::size_t count) {
  double farthest = 0;
  for (std::size_t at = 0; at < curves[0]->size(); ++at) {
    double first = 0;
    double second = 0;
    for (std::size_t i = 0; i < curves.size(); ++i)
      (i < count ? first : second) += (*curves[i])[at];
    const double apart =
        first / static_cast<double>(count) - second / static_cast<double>(curves.size() - count);
    farthest = std::max(farthest, std::abs(apart));
  }
  return farthest;
}

}  // namespace

double missed_share(double messages, double loss) {
  return std::exp(-messages * (1 - loss));
}

double residue(double fanout, double loss) {
  const double reached = fanout * (1 - loss);
  if (reached <= 1) return 1;  // the gossip dies out
  double share = 0;
  for (int i = 0; i < 200; ++i) share = std::exp(-reached * (1 - share));
  return share;
}

double last_round_of_count(std::uint32_t members) {
  const double log = std::log(static_cast<double>(members));
  return log / std::log(4.0) + log / 3 + 0.85;
}

Mean mean_of(std::span<const double> values) {
  Mean mean;
  if (values.empty()) return mean;
  const auto count = static_cast<double>(values.size());
  for (const double value : values) mean.value += value / count;
  double squares = 0;
  for (const double value : values) squares += (value - mean.value) * (value - mean.value);
  if (count > 1) mean.error = std::sqrt(squares / (count - 1) / count);
  mean.freedom = std::max(count - 1, 1.0);
  return mean;
}

double p_value_of_difference(const Mean& a, const Mean& b) {
  const double apart = std::abs(a.value - b.value);
  const double error = std::hypot(a.error, b.error);
  if (apart == 0) return 1;
  if (error == 0) return 0;
  // Approximates Student's t distribution by the normal one (Abramowitz and Stegun 26.7.8).
  const double freedom = std::min(a.freedom, b.freedom);
  const double t = apart / error;
  const double z = t * (1 - 1 / (4 * freedom)) / std::sqrt(1 + t * t / (2 * freedom));
  return std::erfc(z / std::sqrt(2.0));
}

bool agree(const Mean& a, const Mean& b, double share) {
  const double apart = std::abs(a.value - b.value);
  return apart <= 3 * std::hypot(a.error, b.error) ||
         apart <= share * std::max(std::abs(a.value), std::abs(b.value));
}

Curve curve_of(const Outcome& outcome, std::span<const std::uint32_t> times_us) {
  Curve curve;
  curve.reserve(times_us.size());
  for (const std::uint32_t time : times_us) {
    const auto have = std::ranges::upper_bound(outcome.arrivals_us, time);
    curve.push_back(static_cast<float>(have - outcome.arrivals_us.begin()) /
                    static_cast<float>(outcome.eligible));
  }
  return curve;
}

std::vector<std::uint32_t> comparison_times(std::span<const Outcome> outcomes, std::size_t count) {
  // A few arrivals per run are enough.
  std::vector<std::uint32_t> all;
  for (const Outcome& outcome : outcomes) {
    const std::size_t size = outcome.arrivals_us.size();
    for (std::size_t i = 0; i < std::min(count, size); ++i) {
      all.push_back(outcome.arrivals_us[i * size / std::min(count, size)]);
    }
  }
  std::ranges::sort(all);
  std::vector<std::uint32_t> times;
  for (std::size_t i = 0; i < count && !all.empty(); ++i) {
    times.push_back(all[i * (all.size() - 1) / std::max<std::size_t>(count - 1, 1)]);
  }
  return times;
}

double p_value_of_curves(std::span<const Curve> a, std::span<const Curve> b, std::uint64_t seed) {
  std::vector<const Curve*> curves;
  for (const Curve& curve : a) curves.push_back(&curve);
  for (const Curve& curve : b) curves.push_back(&curve);
  const double seen = distance(curves, a.size());
  Random rng(seed);
  std::uint32_t extreme = 1;  // the observed split counts as one permutation
  std::uint32_t permutations = 1;
  while (permutations < permutations_max && extreme < extreme_count_max) {
    rng.shuffle(std::span(curves));
    if (distance(curves, a.size()) >= seen - 1e-9) ++extreme;
    ++permutations;
  }
  return static_cast<double>(extreme) / permutations;
}

}  // namespace starling::sim::lab
