#include "sim/lab/cli/check.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/humanize.h"
#include "node/member/base/durations.h"
#include "sim/lab/cli/table.h"
#include "sim/lab/theory.h"

namespace starling::agent::lab {
namespace {

using sim::lab::Curve;
using sim::lab::Mean;
using sim::lab::Outcome;

constexpr double false_positive_rate = 0.01;  // false positive rate of a whole check
constexpr double relative_tolerance = 0.03;
constexpr double round_tolerance = 0.3;
constexpr std::size_t curve_sample_points = 50;
// A result is compared with theory only if at least this many members miss the event per run.
constexpr double missed_to_count = 10;
// A run that reached at most this share of the members died out early. It is not compared with
// theory.
constexpr double died_out = 0.1;

constexpr std::array<std::string_view, 7> names{"copies",   "ids",    "p50_s",     "p999_s",
                                                "arrivals", "missed", "last_round"};

bool is_theory(const Comparison& comparison) {
  return comparison.measure >= Measure::missed;
}

// The mean of `metric` over the runs that have a value for it.
template <class Metric>
Mean mean_over(const Series& series, Metric&& metric) {
  std::vector<double> values;
  for (const RunStats& run : series.runs) {
    if (const std::optional<double> value = metric(run)) values.push_back(*value);
  }
  return sim::lab::mean_of(values);
}

double p_value_of_means(const Mean& model, const Mean& expected, double allowance) {
  if (std::abs(model.value - expected.value) <= allowance) return 1;
  return sim::lab::p_value_of_difference(model, expected);
}

double p_value_of_arrivals(const Series& model, const Series& engines, std::uint64_t seed) {
  std::vector<Outcome> outcomes;
  for (const Series* const series : {&model, &engines}) {
    for (const RunStats& run : series->runs) {
      outcomes.push_back({.eligible = run.eligible, .arrivals_us = run.arrivals_us});
    }
  }
  const std::vector<std::uint32_t> times =
      sim::lab::comparison_times(outcomes, curve_sample_points);
  std::vector<Curve> curves;
  for (const Outcome& outcome : outcomes) curves.push_back(sim::lab::curve_of(outcome, times));
  const std::span<const Curve> all = curves;
  return sim::lab::p_value_of_curves(all.first(model.runs.size()), all.subspan(model.runs.size()),
                                     seed);
}

Comparison about(const Experiment& experiment, Measure measure) {
  return {.rule = experiment.rule,
          .members = experiment.members,
          .loss = experiment.loss,
          .measure = measure};
}

// ---- the table --------------------------------------------------------------------------------

std::string measure_text(Measure measure, double value) {
  switch (measure) {
    case Measure::p50:
    case Measure::p999:
      return time_text(std::chrono::duration_cast<Duration>(std::chrono::duration<double>(value)));
    case Measure::missed:
      return fmt::format("{:.{}f} %", 100 * value, value < 0.01 ? 3 : 2);
    case Measure::last_round:
      return fmt::format("{:.2f}", value);
    default:
      return value < 0.005 ? "–" : fmt::format("{:.{}f}", value, value < 9.95 ? 2 : 1);
  }
}

cli::Cell status_icon(bool good) {
  return good ? cli::Cell{"✓", cli::Color::green} : cli::Cell{"✗", cli::Color::red};
}

std::string comparison_text(const Comparison& each) {
  if (each.measure == Measure::arrivals) return fmt::format("{:.2g} %", 100 * each.p_value);
  return measure_text(each.measure, each.model) + " / " + measure_text(each.measure, each.expected);
}

// Returns one row per experiment, whose last comparison is that of the arrivals.
std::vector<cli::Row> engines_rows(std::span<const Comparison> all, double allowed) {
  std::vector<cli::Row> rows(1);
  for (const char* title :
       {"members", "loss", "rule", "copies", "ids", "50 %", "99.9 %", "arrivals"})
    rows[0].push_back({title, cli::Color::gray});
  cli::Row row;
  for (const Comparison& each : all) {
    if (row.empty())
      row = {
          {grouped(each.members)}, {fmt::format("{:g} %", 100 * each.loss)}, {to_text(each.rule)}};
    row.push_back(
        {comparison_text(each), each.p_value >= allowed ? cli::Color::none : cli::Color::red});
    if (each.measure != Measure::arrivals) continue;
    row.push_back(status_icon(std::ranges::count(row, cli::Color::red, &cli::Cell::color) == 0));
    rows.push_back(std::exchange(row, {}));
  }
  return rows;
}

cli::Row theory_row(const Comparison& comparison, double allowed) {
  const std::string what = comparison.measure == Measure::missed
                               ? fmt::format("missed by {}, loss {:g} %", to_text(comparison.rule),
                                             100 * comparison.loss)
                               : fmt::format("last round of {}, {} members",
                                             to_text(comparison.rule), grouped(comparison.members));
  return {{what}, {comparison_text(comparison)}, status_icon(comparison.p_value >= allowed)};
}

}  // namespace

std::vector<Comparison> compare_with_engines(std::span<const Series> model,
                                             std::span<const Series> engines, std::uint64_t seed) {
  CHECK(model.size() == engines.size());
  std::vector<Comparison> all;
  for (std::size_t i = 0; i < model.size(); ++i) {
    const auto compare = [&](Measure measure, auto&& metric) {
      const Mean model_mean = mean_over(model[i], metric);
      const Mean engines_mean = mean_over(engines[i], metric);
      Comparison comparison = about(model[i].experiment, measure);
      comparison.model = model_mean.value;
      comparison.expected = engines_mean.value;
      comparison.p_value =
          p_value_of_means(model_mean, engines_mean,
                           relative_tolerance * std::max(model_mean.value, engines_mean.value));
      all.push_back(comparison);
    };
    const auto seconds = [](std::optional<Duration> time) {
      return time ? std::optional(in_seconds(*time)) : std::nullopt;
    };
    compare(Measure::copies, [](const RunStats& run) { return std::optional(run.copies); });
    compare(Measure::ids, [](const RunStats& run) { return std::optional(run.ids); });
    compare(Measure::p50, [&](const RunStats& run) { return seconds(run.p50); });
    compare(Measure::p999, [&](const RunStats& run) { return seconds(run.p999); });
    all.push_back(about(model[i].experiment, Measure::arrivals));
    all.back().p_value = p_value_of_arrivals(model[i], engines[i], seed);
  }
  return all;
}

std::vector<Experiment> theory_experiments() {
  std::vector<Experiment> all;
  const auto add = [&](std::string_view rule, std::uint32_t members, double loss) {
    all.push_back(Experiment::in_rounds(parse_stop_rule(rule).value(), members, loss));
  };
  for (const double loss : {0.0, 0.1}) {
    for (const std::string_view rule :
         {"hops:64,2", "hops:64,3", "hops:64,5", "compare:1", "saturate:1", "decay:0.3"}) {
      add(rule, 10'000, loss);
    }
  }
  for (const std::uint32_t members : {100u, 1'000u, 10'000u}) add("count", members, 0);
  return all;
}

std::vector<Comparison> compare_with_theory(std::span<const Series> model) {
  std::vector<Comparison> all;
  for (const Series& series : model) {
    const Experiment& experiment = series.experiment;
    if (experiment.rule.kind == StopKind::count) {
      const Mean last = mean_over(series, [](const RunStats& run) {
        return run.last ? std::optional<double>(sim::lab::round_of(*run.last)) : std::nullopt;
      });
      const Mean expected{.value = sim::lab::last_round_of_count(experiment.members)};
      all.push_back(about(experiment, Measure::last_round));
      all.back().p_value = p_value_of_means(last, expected, round_tolerance);
      all.back().model = last.value;
      all.back().expected = expected.value;
      continue;
    }
    const auto has_result = [](const RunStats& run) { return run.missed() < 1 - died_out; };
    const Mean missed = mean_over(series, [&](const RunStats& run) {
      return has_result(run) ? std::optional(run.missed()) : std::nullopt;
    });
    const Mean expected = mean_over(series, [&](const RunStats& run) {
      return has_result(run) ? std::optional(sim::lab::missed_share(run.pushed, experiment.loss))
                             : std::nullopt;
    });
    if (missed.value * experiment.members < missed_to_count) continue;
    all.push_back(about(experiment, Measure::missed));
    all.back().p_value = p_value_of_means(missed, expected, relative_tolerance * expected.value);
    all.back().model = missed.value;
    all.back().expected = expected.value;
  }
  return all;
}

double significance_level(std::size_t comparisons) {
  return false_positive_rate / static_cast<double>(std::max<std::size_t>(comparisons, 1));
}

bool check_passed(std::span<const Comparison> all) {
  const double allowed = significance_level(all.size());
  return std::ranges::all_of(all, [&](const Comparison& each) { return each.p_value >= allowed; });
}

std::string check_table(std::span<const Comparison> all, std::string_view title, bool colored) {
  const double allowed = significance_level(all.size());
  const auto theory = std::ranges::find_if(all, is_theory);
  const auto with_engines = static_cast<std::size_t>(theory - all.begin());
  std::vector<cli::Row> theory_rows;
  for (const Comparison& each : all.subspan(with_engines))
    theory_rows.push_back(theory_row(each, allowed));
  std::string text =
      fmt::format("{}; {}\n\n{}\n{}\n\n{}", bold("Model vs. production engines", colored), title,
                  aligned(engines_rows(all.first(with_engines), allowed), colored),
                  bold("Model vs. theory", colored), aligned(theory_rows, colored));
  const auto differing =
      std::ranges::count_if(all, [&](const Comparison& each) { return each.p_value < allowed; });
  text += "\n";
  if (differing == 0) {
    text += fmt::format("{}: none of {} comparisons differs significantly.\n",
                        bold("Check passed", colored), all.size());
  } else {
    text += fmt::format("{}: {} of {} comparisons differ significantly.\n",
                        bold("Check failed", colored), differing, all.size());
  }
  return text +
         fmt::format("About one check in {:.0f} fails by chance.\n", 1 / false_positive_rate);
}

nlohmann::ordered_json check_json(std::span<const Comparison> all) {
  const double allowed = significance_level(all.size());
  auto list = nlohmann::ordered_json::array();
  for (const Comparison& each : all) {
    list.push_back({{"reference", is_theory(each) ? "theory" : "engines"},
                    {"gossip", to_text(each.rule)},
                    {"members", each.members},
                    {"loss", each.loss},
                    {"measure", names[static_cast<std::size_t>(each.measure)]},
                    {"model", each.model},
                    {"expected", each.expected},
                    {"p_value", each.p_value},
                    {"passed", each.p_value >= allowed}});
  }
  return {{"passed", check_passed(all)},
          {"significance_level", allowed},
          {"comparisons", std::move(list)}};
}

}  // namespace starling::agent::lab
