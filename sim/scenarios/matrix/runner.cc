#include "sim/scenarios/matrix/runner.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <type_traits>

#include "sim/scenarios/matrix/cluster.h"
#include "sim/scenarios/matrix/output.h"
#include "sim/scenarios/matrix/scenarios.h"

namespace starling::sim::matrix {

namespace {

// Returns nullopt if the child process cannot start or does not finish the scenario.
std::optional<Measures> play_in_child(const Scenario& scenario, Cluster& cluster) {
  static_assert(std::is_trivially_copyable_v<Measures>);
  constexpr auto bytes = static_cast<ssize_t>(sizeof(Measures));
  int ends[2];
  if (pipe(ends) != 0) return std::nullopt;
  Measures measures;
  const pid_t child = fork();
  if (child == 0) {
    scenario.play(cluster);
    measures = cluster.measures();
    _exit(write(ends[1], &measures, bytes) == bytes ? 0 : 1);
  }
  close(ends[1]);
  const bool complete = read(ends[0], &measures, bytes) == bytes;
  close(ends[0]);
  if (child > 0) waitpid(child, nullptr, 0);
  return complete ? std::optional(measures) : std::nullopt;
}

std::vector<Setup> all_setups(const Options& options) {
  std::vector<Setup> setups;
  for (const std::size_t size : options.sizes) {
    for (const std::uint32_t shards : options.shards) {
      for (const Mode mode : options.modes) {
        for (std::uint64_t i = 0; i < options.seeds; ++i) {
          setups.push_back({mode, size, shards, options.first_seed + i});
        }
      }
    }
  }
  return setups;
}

}  // namespace

std::expected<std::vector<Result>, std::string> run(
    const Options& options, const std::function<void(const Result&)>& on_result) {
  std::vector<Scenario> scenarios = all_scenarios();
  const std::vector<Scenario> all = scenarios;
  std::erase_if(scenarios, [&](const Scenario& scenario) {
    const auto selects = [&](const std::string& text) {
      const bool is_name = std::ranges::count(all, text, &Scenario::name) > 0;
      return is_name ? scenario.name == text : scenario.name.starts_with(text);
    };
    return !options.scenarios.empty() && std::ranges::none_of(options.scenarios, selects);
  });
  for (const std::string& prefix : options.scenarios) {
    const auto selected = [&](const Scenario& each) { return each.name.starts_with(prefix); };
    if (std::ranges::none_of(scenarios, selected)) {
      return std::unexpected("unknown scenario; see sim/README.md: prefix=" + prefix);
    }
  }
  std::vector<Result> results;
  for (const Setup& setup : all_setups(options)) {
    std::optional<Cluster> cluster;
    std::size_t hosted_members = 0;
    for (const Scenario& scenario : scenarios) {
      if (setup.size < scenario.size_min) continue;
      if (!cluster || hosted_members != scenario.hosted_members) {
        hosted_members = scenario.hosted_members;
        if (!cluster.emplace(options, setup, hosted_members).warm_up()) {
          return std::unexpected("cluster did not converge: " + to_text(scenario.name, setup));
        }
      }
      const std::optional<Measures> measures = play_in_child(scenario, *cluster);
      if (!measures) return std::unexpected("run aborted: " + to_text(scenario.name, setup));
      results.push_back({scenario.name, setup, *measures});
      if (on_result) on_result(results.back());
    }
  }
  return results;
}

}  // namespace starling::sim::matrix
