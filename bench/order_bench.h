// The parts of order_bench and their shared helpers.
#pragma once

#include <ctime>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "wire/base/check.h"

namespace starling::bench {

struct OrderBenchOptions {
  double seconds = 1;  // duration of each journal measurement
  int rounds = 5;
  std::size_t publishers = 64;
};

// Each part measures all its variants once per round, in sequence, and prints the medians.
void bench_file_journal(const OrderBenchOptions& options);
void bench_etcd_journal(const OrderBenchOptions& options);
void bench_holdback(const OrderBenchOptions& options);
void bench_tokens(const OrderBenchOptions& options);
void bench_ordered_cluster(const OrderBenchOptions& options);

// Returns the quantile `share` of `values`; 0.5 is the median.
inline double quantile(std::vector<double> values, double share) {
  CHECK(!values.empty());
  std::ranges::sort(values);
  const double rank = share * static_cast<double>(values.size());
  return values[std::min(static_cast<std::size_t>(rank), values.size() - 1)];
}

// Named measurements. Each round adds one value under each name.
class RoundResults {
 public:
  void add(const std::string& name, double value) { all_[name].push_back(value); }
  double median(const std::string& name) const { return quantile(all_.at(name), 0.5); }
  // Returns the median of the per-round ratios, since temporary load slows both sides of a round.
  double ratio(const std::string& name, const std::string& baseline) const {
    std::vector<double> ratios = all_.at(name);
    const std::vector<double>& others = all_.at(baseline);
    CHECK(ratios.size() == others.size());
    for (std::size_t i = 0; i < ratios.size(); ++i) ratios[i] /= others[i];
    return quantile(ratios, 0.5);
  }

 private:
  std::map<std::string, std::vector<double>> all_;
};

// Calls work(i) for i in 0..count-1 and returns the thread's CPU nanoseconds per call.
template <class Work>
double core_ns(std::size_t count, Work work) {
  const auto spent = [] {
    timespec time{};
    CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0);
    return static_cast<double>(time.tv_sec) * 1e9 + static_cast<double>(time.tv_nsec);
  };
  const double before = spent();
  for (std::size_t i = 0; i < count; ++i) work(i);
  return (spent() - before) / static_cast<double>(count);
}

}  // namespace starling::bench
