#include "sim/lab/cli/report.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/version.h"
#include "node/member/base/durations.h"
#include "sim/lab/theory.h"

namespace starling::agent::lab {
namespace {

using Json = nlohmann::ordered_json;

constexpr double low_band = 0.05;
constexpr double high_band = 0.95;

Json seconds_json(std::optional<Duration> time) {
  return time ? Json(std::round(in_seconds(*time) * 1e6) / 1e6) : Json();
}

Json rounded(double value) {
  return value == 0 ? Json(0) : Json(std::stod(fmt::format("{:.6g}", value)));
}

Json lab_options_json(const LabOptions& options) {
  const sim::lab::Timing& timing = options.timing;
  return {{"latency", options.network},
          {"latency_min_s", seconds_json(options.latency.low())},
          {"latency_mean_s", seconds_json(options.latency.mean())},
          {"latency_max_s", seconds_json(options.latency.high())},
          {"event_interval_s", seconds_json(timing.event_interval)},
          {"gossip_interval_s", seconds_json(timing.gossip_interval)},
          {"probe_interval_s", seconds_json(timing.probe_interval)},
          {"event_bytes", options.event_bytes},
          {"serf_share", options.serf_share},
          {"dead_share", options.dead_share},
          {"churn_per_s", options.churn},
          {"fanout", options.fanout},
          {"repair", options.repair},
          {"busy", options.busy},
          {"id_gossip", options.id_gossip},
          {"engines", options.engines},
          {"runs", options.runs},
          {"seed", options.seed}};
}

// The 5th percentile, median and 95th percentile of a time over all runs.
Json band_json(const Series& series, std::optional<Duration> RunStats::*metric) {
  return {seconds_json(series.time(metric, low_band)), seconds_json(series.time(metric)),
          seconds_json(series.time(metric, high_band))};
}

Json curve_json(const Series& series) {
  Json curve = Json::array();
  const std::uint32_t eligible = series.runs.front().eligible;
  for (std::size_t point = 0; point < curve_points; ++point) {
    const auto median = series.time_at(point, 0.5);
    if (!median) break;  // most runs never reached this point
    curve.push_back({rounded(missing_at(point, eligible)),
                     seconds_json(series.time_at(point, low_band)), seconds_json(median),
                     seconds_json(series.time_at(point, high_band))});
  }
  return curve;
}

Json series_json(const Series& series) {
  const Experiment& experiment = series.experiment;
  const StopRule whole = completed(experiment.rule, experiment.members);
  const double repaired = [&] {
    double sum = 0;
    for (const RunStats& run : series.runs) sum += static_cast<double>(run.repaired) / run.eligible;
    return sum / static_cast<double>(series.runs.size());
  }();
  // A member that obtains the event by repair also forwards it, so the theoretical share of missed
  // members has a different formula with repair.
  const double pushed = series.mean(&RunStats::pushed);
  const double missed = experiment.repair ? sim::lab::residue(pushed, experiment.loss)
                                          : sim::lab::missed_share(pushed, experiment.loss);
  return {{"gossip", to_text(experiment.rule)},
          {"rule", to_text(whole)},
          {"members", experiment.members},
          {"loss", experiment.loss},
          {"missed", rounded(series.missed())},
          {"missed_in_theory", experiment.uses_tree() ? Json() : rounded(missed)},
          {"repaired", rounded(repaired)},
          {"pushed", rounded(pushed)},
          {"copies", rounded(series.mean(&RunStats::copies))},
          {"ids", rounded(series.mean(&RunStats::ids))},
          {"packets", rounded(series.mean(&RunStats::packets))},
          {"bytes", rounded(series.mean(&RunStats::bytes))},
          {"p50_s", band_json(series, &RunStats::p50)},
          {"p999_s", band_json(series, &RunStats::p999)},
          {"max_s", band_json(series, &RunStats::last)},
          {"curve", curve_json(series)}};
}

std::string cell(std::optional<Duration> time) {
  return time ? fmt::format("{:.6f}", in_seconds(*time)) : "";
}

}  // namespace

Json report_json(std::span<const Series> all, const LabOptions& options) {
  Json results = Json::array();
  for (const Series& series : all) results.push_back(series_json(series));
  return {{"schema", lab_schema},
          {"version", program_version},
          {"options", lab_options_json(options)},
          {"results", std::move(results)}};
}

std::string report_csv(std::span<const Series> all, const LabOptions& options) {
  std::string text =
      "gossip,members,loss,latency,run,eligible,reached,repaired,p50_s,p999_s,max_s,copies,ids,"
      "packets,bytes\n";
  for (const Series& series : all) {
    const Experiment& experiment = series.experiment;
    std::uint32_t number = 0;
    for (const RunStats& run : series.runs) {
      // The rule and the latency file name are quoted because they can contain commas.
      text += fmt::format(
          "\"{}\",{},{:g},\"{}\",{},{},{},{},{},{},{},{:.6g},{:.6g},{:.6g},{:.6g}\n",
          to_text(experiment.rule), experiment.members, experiment.loss, options.network, ++number,
          run.eligible, run.reached, run.repaired, cell(run.p50), cell(run.p999), cell(run.last),
          run.copies, run.ids, run.packets, run.bytes);
    }
  }
  return text;
}

}  // namespace starling::agent::lab
