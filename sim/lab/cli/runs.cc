#include "sim/lab/cli/runs.h"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <thread>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "core/base/percentile.h"
#include "sim/lab/engines.h"
#include "sim/lab/model.h"

namespace starling::agent::lab {
namespace {

constexpr Duration progress_interval = std::chrono::milliseconds(200);

// Derives a run's seed from the cluster size, the loss and the run number. The rule is excluded, so
// that all rules are compared on the same seeds.
std::uint64_t seed_of(const Experiment& experiment, const RunPlan& plan, std::uint32_t run) {
  const auto loss = static_cast<std::uint64_t>(std::llround(experiment.loss * 1e6));
  return sim::Random(plan.seed)
      .fork("members", experiment.members)
      .fork("loss", loss)
      .fork("run", run)
      .next();
}

double work_of(const Experiment& experiment) {
  return static_cast<double>(experiment.members) + 1'000;
}

// Returns the `share` quantile of `values`. nullopt sorts after every duration.
std::optional<Duration> quantile(std::vector<std::optional<Duration>> values, double share) {
  return percentile(std::move(values), share,
                    [](const auto& time) { return time.value_or(Duration::max()); });
}

bool counts(const Series& series) {
  return series.experiment.rule.kind == StopKind::count;
}

// Groups adjacent series that differ only in their rule, so that they can share one cluster of
// engines. `count` needs its own cluster, whose members behave like Serf.
std::vector<std::span<Series>> clusters_of(std::span<Series> all) {
  std::vector<std::span<Series>> clusters;
  while (!all.empty()) {
    const Series& first = all.front();
    const auto end = std::ranges::find_if_not(all, [&](const Series& series) {
      return series.experiment.members == first.experiment.members &&
             series.experiment.loss == first.experiment.loss && counts(series) == counts(first);
    });
    const auto size = static_cast<std::size_t>(end - all.begin());
    clusters.push_back(all.first(size));
    all = all.subspan(size);
  }
  return clusters;
}

template <class Take>
void run_engines(std::span<Series> cluster, const RunPlan& plan, Take&& take) {
  const Experiment& experiment = cluster.front().experiment;
  sim::lab::EngineCluster engines(experiment, seed_of(experiment, plan, 0));
  for (Series& series : cluster) {
    for (std::uint32_t run = 0; run < plan.runs; ++run) {
      take(series, run, engines.run(series.experiment.rule));
    }
  }
}

}  // namespace

double missing_at(std::size_t point, std::uint32_t members) {
  const double all = std::max(members, 2u);
  const double part = static_cast<double>(point) / (curve_points - 1);
  return std::pow(all, -part) * (1 - (1 - part) / all);
}

RunStats run_of(sim::lab::Outcome&& outcome, const Experiment& experiment, Keep keep) {
  RunStats run{.eligible = outcome.eligible,
               .reached = static_cast<std::uint32_t>(outcome.arrivals_us.size()),
               .repaired = outcome.repaired,
               .p50 = outcome.time_until(0.5),
               .p999 = outcome.time_until(0.999),
               .last = outcome.time_until(1)};
  for (std::size_t point = 0; keep == Keep::curves && point < curve_points; ++point) {
    run.curve.push_back(outcome.time_until(1 - missing_at(point, outcome.eligible)));
  }
  const auto each = [&](std::uint64_t sum) {
    return static_cast<double>(sum) / experiment.members;
  };
  run.pushed = each(outcome.pushed);
  run.copies = each(outcome.copies);
  run.ids = each(outcome.ids);
  run.packets = each(outcome.packets);
  run.bytes = each(outcome.bytes);
  if (keep == Keep::arrivals) run.arrivals_us = std::move(outcome.arrivals_us);
  return run;
}

double Series::mean(double RunStats::*metric) const {
  double sum = 0;
  for (const RunStats& run : runs) sum += run.*metric;
  return sum / static_cast<double>(runs.size());
}

double Series::missed() const {
  double sum = 0;
  for (const RunStats& run : runs) sum += run.missed();
  return sum / static_cast<double>(runs.size());
}

std::optional<Duration> Series::time(std::optional<Duration> RunStats::*metric,
                                     double share) const {
  std::vector<std::optional<Duration>> times;
  for (const RunStats& run : runs) times.push_back(run.*metric);
  return quantile(std::move(times), share);
}

std::optional<Duration> Series::time_at(std::size_t point, double share) const {
  std::vector<std::optional<Duration>> times;
  for (const RunStats& run : runs) times.push_back(run.curve[point]);
  return quantile(std::move(times), share);
}

std::vector<Series> run_all(std::span<const Experiment> experiments, const RunPlan& plan,
                            const std::function<void(const Progress&)>& on_progress) {
  std::vector<Series> all;
  double work = 0;
  for (const Experiment& experiment : experiments) {
    all.push_back({.experiment = experiment, .runs = std::vector<RunStats>(plan.runs)});
    work += work_of(experiment) * plan.runs;
  }
  const std::vector<std::span<Series>> clusters = clusters_of(all);
  const std::size_t jobs = plan.engines ? clusters.size() : experiments.size() * plan.runs;
  std::atomic<std::size_t> begun = 0;
  std::mutex mutex;  // guards the variables below
  std::condition_variable changed;
  double done = 0;
  std::size_t finished = 0;
  const Experiment* newest = experiments.data();
  const auto keep = [&](Series& series, std::uint32_t number, sim::lab::Outcome&& outcome) {
    series.runs[number] = run_of(std::move(outcome), series.experiment, plan.keep);
    const std::lock_guard lock(mutex);
    done += work_of(series.experiment);
    newest = &series.experiment;
  };
  const auto do_job = [&](std::size_t job) {
    if (plan.engines) return run_engines(clusters[job], plan, keep);
    Series& series = all[job / plan.runs];
    const auto number = static_cast<std::uint32_t>(job % plan.runs);
    keep(series, number,
         sim::lab::simulate(series.experiment, seed_of(series.experiment, plan, number)));
  };
  const auto work_on = [&] {
    while (true) {
      // Relaxed: each job is taken once, and its results are published under the mutex.
      const std::size_t job = begun.fetch_add(1, std::memory_order_relaxed);
      if (job >= jobs) return;
      do_job(job);
      const std::lock_guard lock(mutex);
      if (++finished == jobs) changed.notify_one();
    }
  };
  std::vector<std::jthread> threads;
  try {
    while (threads.size() < std::min<std::size_t>(plan.threads, jobs))
      threads.emplace_back(work_on);
  } catch (const std::system_error&) {
    if (threads.empty()) work_on();  // no thread could be created: run on the calling thread
  }
  std::unique_lock lock(mutex);
  while (!changed.wait_for(lock, progress_interval, [&] { return finished == jobs; })) {
    const Progress progress{.share = done / work, .newest = newest};
    lock.unlock();
    if (on_progress) on_progress(progress);
    lock.lock();
  }
  return all;
}

std::expected<unsigned, std::string> threads_for(std::span<const Experiment> experiments,
                                                 bool engines, unsigned requested,
                                                 std::uint64_t memory_bytes) {
  if (memory_bytes == 0) return requested;
  const auto needed_by = [&](const Experiment& experiment) {
    return engines ? sim::lab::engines_memory(experiment) : sim::lab::memory_needed(experiment);
  };
  const auto largest = std::ranges::max_element(experiments, {}, needed_by);
  if (largest == experiments.end()) return requested;
  const std::uint64_t needed = needed_by(*largest);
  const std::uint64_t space = memory_bytes / 10 * 9;
  if (needed <= space)
    return static_cast<unsigned>(std::min<std::uint64_t>(space / needed, requested));
  return std::unexpected(
      fmt::format("{} members need about {}, but the limit is {} (90 % of free memory)",
                  grouped(largest->members), bytes_text(static_cast<double>(needed)),
                  bytes_text(static_cast<double>(space))));
}

}  // namespace starling::agent::lab
