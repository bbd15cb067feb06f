// starling_sim: traces, campaigns and measurements of simulated clusters. See usage().
#include <sys/resource.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <vector>

#include "sim/scenarios/campaign.h"
#include "sim/scenarios/command_line.h"
#include "sim/scenarios/fleet/campaign.h"
#include "sim/scenarios/matrix/goals.h"
#include "sim/scenarios/matrix/output.h"
#include "sim/scenarios/matrix/runner.h"
#include "sim/scenarios/operators/campaign.h"
#include "sim/scenarios/replay.h"

namespace starling::sim {
namespace {

// If a CHECK aborts the process, on_abort() prints `current_seed` once.
volatile std::sig_atomic_t aborted = 0;
std::uint64_t current_seed = 0;

void on_abort(int) {
  if (aborted != 0) return;
  aborted = 1;
  std::fprintf(stderr, "seed %llu aborted\n", static_cast<unsigned long long>(current_seed));
}

// Minimum share of nodes that queries must reach. A lower share means that forwarding is broken.
constexpr double query_reach_min = 0.97;

double seconds_of(Duration time) {
  return std::chrono::duration<double>(time).count();
}

Features features_of(const CommandLine& line, std::uint64_t seed) {
  return line.features.value_or(sample_features(seed));
}

RunResult run_one(const CommandLine& line, std::uint64_t seed, const TraceSink& sink = {}) {
  current_seed = seed;
  return line.operators ? run_operators(seed, features_of(line, seed), sink)
                        : run_seed(seed, line.run, sink);
}

void print_result(const RunResult& result, const std::string& options) {
  constexpr std::size_t violations_max = 3, history_max = 25;
  const auto seed = static_cast<unsigned long long>(result.seed);
  std::printf("seed %llu: %s, %s, %.1f s, trace %016llx\n", seed, result.ok() ? "ok" : "FAILED",
              result.cluster.c_str(), seconds_of(result.lasted),
              static_cast<unsigned long long>(result.hash));
  if (result.ok()) return;
  for (const Violation& each :
       std::span(result.kept).first(std::min(result.kept.size(), violations_max))) {
    std::printf("  %s: %s at %s after %.3f s: %s\n", std::string(guarantee_of(each.rule)).c_str(),
                std::string(to_text(each.rule)).c_str(), name_of(each.observer).c_str(),
                seconds_of(each.at - result.began), each.text.c_str());
  }
  if (result.violations > violations_max)
    std::printf("  and %zu more\n", result.violations - violations_max);
  if (result.faults.size() > history_max) std::puts("    ...");
  for (const std::string& fault :
       std::span(result.faults).last(std::min(result.faults.size(), history_max)))
    std::printf("    %s\n", fault.c_str());
  std::printf("to reproduce: scripts/sim %llu%s\n", seed, options.c_str());
}

int print_trace(const CommandLine& line) {
  const RunResult result = run_one(line, line.seed, [](std::string_view text) {
    std::printf("%.*s\n", static_cast<int>(text.size()), text.data());
  });
  print_result(result, line.seed_options);
  return result.ok() ? 0 : 1;
}

int run_campaign(const CommandLine& line) {
  Report total;
  Duration slowest{};
  unsigned long long done = 0, failed = 0;
  for (std::uint64_t seed = line.first_seed; line.seeds == 0 || done < line.seeds; ++seed) {
    if (line.having && !(*line.having - sample_features(seed)).empty()) continue;
    ++done;
    const RunResult result = run_one(line, seed);
    total.merge(result.report);
    slowest = std::max(slowest, result.converged_after);
    if (!line.quiet || !result.ok()) print_result(result, line.seed_options);
    std::fflush(stdout);
    failed += !result.ok();
    if (failed > 0 && !line.keep_going) return 1;
  }
  if (failed > 0 || line.operators) {
    std::printf("%llu seeds, %llu failed\n", done, failed);
    return failed == 0 ? 0 : 1;
  }
  std::printf("%s%llu seeds ok, slowest convergence %.1f s\n", total.to_text().c_str(), done,
              seconds_of(slowest));
  const std::vector<Count> missing = total.never_seen();
  for (const Count count : missing) {
    std::printf("never seen: %s\n", std::string(to_text(count)).c_str());
  }
  // Without faults, gossip should miss only a few nodes, as Serf does with the same number of
  // transmissions.
  const bool low_reach = total.query_reach() < query_reach_min;
  if (low_reach) std::printf("queries reached only %.3f of the nodes\n", total.query_reach());
  return line.demand_all && (low_reach || !missing.empty()) ? 1 : 0;
}

int run_replay_campaign(const CommandLine& line) {
  unsigned long long done = 0, datagrams = 0, streams = 0;
  for (; line.seeds == 0 || done < line.seeds; ++done) {
    current_seed = line.first_seed + done;
    const ReplayResult result = run_replay(current_seed, line.freshness);
    datagrams += result.datagrams;
    streams += result.streams;
    for (const std::string& violation : result.violations)
      std::printf("seed %llu: FAILED: %s\n", line.first_seed + done, violation.c_str());
    if (!result.violations.empty()) return 1;
  }
  std::printf("%llu seeds ok, %llu datagrams and %llu streams replayed\n", done, datagrams,
              streams);
  return 0;
}

int reduce_operators(const CommandLine& line) {
  const RunResult whole = run_one(line, line.seed);
  Features features = features_of(line, line.seed);
  if (!whole.ok()) features = reduce_features(line.seed, features, whole.kept.front().rule);
  print_result(run_operators(line.seed, features), " --operators --features " + features.text());
  return whole.ok() ? 1 : 0;
}

// Disables one kind of fault after another, as long as the seed still fails.
int reduce(const CommandLine& line) {
  FaultMask without = line.run.without;
  const auto run_without = [&](const FaultMask& mask) {
    RunOptions options = line.run;
    options.without = mask;
    return run_seed(line.seed, options);
  };
  const auto fails = [&](const FaultMask& mask) { return !run_without(mask).ok(); };
  if (!fails(without)) {
    std::printf("seed %llu does not fail\n", static_cast<unsigned long long>(line.seed));
    return 1;
  }
  std::string list;
  for (std::size_t i = 0; i < fault_kinds; ++i) {
    FaultMask less = without;
    less.set(i);
    if (less == without || !fails(less)) continue;
    without = less;
    list += (list.empty() ? "" : ",") + std::string(to_text(static_cast<FaultKind>(i)));
  }
  print_result(run_without(without),
               line.seed_options + (list.empty() ? "" : " --without " + list));
  return 0;
}

// Returns the exit status.
int write_json(const std::string& path, const std::string& json) {
  std::FILE* const file = std::fopen(path.c_str(), "w");
  if (file == nullptr) {
    std::fprintf(stderr, "starling_sim: cannot write %s\n", path.c_str());
    return 1;
  }
  std::fwrite(json.data(), 1, json.size(), file);
  std::fclose(file);
  return 0;
}

// Runs a separate cluster for each parameter combination.
int measure_stalls(const CommandLine& line) {
  StallReports sum;
  std::printf("stalled  stall     resumed  at healthy members  at any\n");
  for (StallOptions options : stall_grid(line.stalls)) {
    current_seed = options.seed;
    const StallReports reports = run_stalls(options);
    std::printf("%7zu %5.1f s  %6.3f s  %18llu  %6llu\n", options.stalled,
                seconds_of(options.stall), seconds_of(options.run_time),
                static_cast<unsigned long long>(reports.at_healthy),
                static_cast<unsigned long long>(reports.at_all));
    std::fflush(stdout);
    sum.at_healthy += reports.at_healthy;
    sum.at_all += reports.at_all;
  }
  std::printf("healthy members reported as failed: %llu times by healthy members, %llu by any\n",
              static_cast<unsigned long long>(sum.at_healthy),
              static_cast<unsigned long long>(sum.at_all));
  return sum.at_healthy == 0 ? 0 : 1;
}

void print_now(std::string_view line) {
  std::puts(std::string(line).c_str());
  std::fflush(stdout);
}

int run_fleet_campaign(const FleetRunOptions& options) {
  std::size_t goals = 0, missed = 0;
  for (std::uint64_t done = 0; done < options.seeds; ++done) {
    current_seed = options.first_seed + done;
    const FleetVerdict verdict = run_fleet(options, current_seed, print_now);
    goals += verdict.goals;
    missed += verdict.missed.size();
  }
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  std::printf("%zu goals checked, %zu missed; the simulator used %ld s of CPU time and %ld MiB\n",
              goals, missed, static_cast<long>(used.ru_utime.tv_sec + used.ru_stime.tv_sec),
              used.ru_maxrss / 1024);
  return missed == 0 ? 0 : 1;
}

int measure_matrix(matrix::Options options) {
  // A scenario runs in a child process, which exits without flushing.
  options.on_trace = print_now;
  const auto results = matrix::run(options, [&](const matrix::Result& result) {
    if (!options.quiet) std::puts(matrix::to_line(result).c_str());
    std::fflush(stdout);
  });
  if (!results) {
    std::fprintf(stderr, "starling_sim: %s\n", results.error().c_str());
    return 2;
  }
  if (options.summary) std::printf("\n%s\n", matrix::to_markdown(*results).c_str());
  const matrix::GoalReport goals = matrix::check_goals(*results, options.within);
  for (const std::string& miss : goals.missed) std::printf("goal missed: %s\n", miss.c_str());
  std::printf("%zu runs, %zu goals checked, %zu missed, %zu skipped for lack of the mode swim\n",
              results->size(), goals.checked, goals.missed.size(), goals.skipped);
  if (!options.json.empty() && write_json(options.json, matrix::to_json(options, *results)) != 0) {
    return 2;
  }
  return goals.missed.empty() ? 0 : 1;
}

int run(std::span<const std::string_view> arguments) {
  const std::expected<CommandLine, std::string> line = read_command_line(arguments);
  if (!line) {
    std::fprintf(stderr, "starling_sim: %s\n", line.error().c_str());
    return 2;
  }
  std::signal(SIGABRT, on_abort);
  current_seed = line->seed;
  switch (line->task) {
    case CommandLine::Task::trace:
      return print_trace(*line);
    case CommandLine::Task::campaign:
      return run_campaign(*line);
    case CommandLine::Task::reduce:
      return line->operators ? reduce_operators(*line) : reduce(*line);
    case CommandLine::Task::replay:
      return run_replay_campaign(*line);
    case CommandLine::Task::stalls:
      return measure_stalls(*line);
    case CommandLine::Task::matrix:
      return measure_matrix(line->matrix);
    case CommandLine::Task::fleet:
      return run_fleet_campaign(line->fleet);
    case CommandLine::Task::help:
      break;
  }
  std::fputs(std::string(usage()).c_str(), stdout);
  return 0;
}

}  // namespace
}  // namespace starling::sim

int main(int count, char** texts) {
  const std::vector<std::string_view> arguments(texts + 1, texts + count);
  return starling::sim::run(arguments);
}
