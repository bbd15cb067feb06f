// Exact percentiles of a sample that fits in memory.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace starling {

// Returns the nearest-rank percentile: the smallest of `values` that is not less than `share`
// (0..1) of them. Values are compared by `key` and need not be sorted. Returns T{} if there are
// none.
template <class T, class Key = std::identity>
T percentile(std::vector<T> values, double share, Key key = {}) {
  if (values.empty()) return T{};
  const auto count = static_cast<double>(values.size());
  // Without the margin, 0.07 * 100 would round up to rank 8.
  const double rank = std::clamp(std::ceil(share * count - 1e-9), 1.0, count);
  const auto at = values.begin() + (static_cast<std::ptrdiff_t>(rank) - 1);
  std::ranges::nth_element(values, at, {}, key);
  return *at;
}

// Returns the 50th percentile. Of two middle values, that is the lower.
template <class T>
T median(std::vector<T> values) {
  return percentile(std::move(values), 0.5);
}

}  // namespace starling
