// Validation of the lab's model against production engines and against theory (`lab -check`).
//
// Pure functions of completed runs. A check makes many comparisons, so the significance level is
// divided by their number (Bonferroni correction). One whole check in 100 then fails by chance.
#pragma once

#include <span>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "sim/lab/cli/runs.h"

namespace starling::agent::lab {

enum class Measure : std::uint8_t {
  copies,
  ids,
  p50,       // seconds until 50 % of the members have the event
  p999,      // seconds until 99.9 % of the members have the event
  arrivals,  // the distribution of all arrival times; yields only a p-value
  // Compared with theory:
  missed,      // share of the members that never receive the event
  last_round,  // the round in which the last member receives the event
};

struct Comparison {
  StopRule rule;
  std::uint32_t members = 0;
  double loss = 0;
  Measure measure{};
  double model = 0;
  double expected = 0;  // measured with engines, or predicted by theory
  // The p-value of the difference; 1 if the difference is too small to matter.
  double p_value = 1;
};

// Returns five comparisons per experiment. Both arguments must hold the same experiments, run with
// Keep::arrivals.
std::vector<Comparison> compare_with_engines(std::span<const Series> model,
                                             std::span<const Series> engines, std::uint64_t seed);

// theory_experiments() returns the experiments for which theory has a prediction. They run in
// synchronous rounds. compare_with_theory() compares their results with the predictions.
std::vector<Experiment> theory_experiments();
std::vector<Comparison> compare_with_theory(std::span<const Series> model);

// A comparison fails if its p-value is below this level.
double significance_level(std::size_t comparisons);
bool check_passed(std::span<const Comparison> all);

// `title` describes the runs. In `all`, the comparisons with engines must come first.
std::string check_table(std::span<const Comparison> all, std::string_view title, bool colored);
nlohmann::ordered_json check_json(std::span<const Comparison> all);

}  // namespace starling::agent::lab
