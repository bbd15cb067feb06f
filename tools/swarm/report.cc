#include "tools/swarm/report.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/humanize.h"
#include "member/base/durations.h"

namespace starling::agent::swarm {
namespace {

using Json = nlohmann::ordered_json;

// Enough for a smooth curve.
constexpr std::size_t curve_points_max = 200;

std::string_view name_of(Profile profile) {
  switch (profile) {
    case Profile::lan:
      return "lan";
    case Profile::wan:
      return "wan";
    case Profile::local:
      return "local";
  }
  return "";
}

Json times_json(const Histogram& times) {
  Json curve = Json::array();
  for (const Histogram::Point& point : times.distribution(curve_points_max)) {
    curve.push_back({in_seconds(point.value), point.share});
  }
  return {{"count", times.count()},
          {"min_s", in_seconds(times.min())},
          {"mean_s", in_seconds(times.mean())},
          {"p50_s", in_seconds(times.percentile(0.5))},
          {"p90_s", in_seconds(times.percentile(0.9))},
          {"p99_s", in_seconds(times.percentile(0.99))},
          {"p999_s", in_seconds(times.percentile(0.999))},
          {"max_s", in_seconds(times.max())},
          {"distribution", std::move(curve)}};
}

Json options_json(const SwarmPlan& plan) {
  const SwarmOptions& options = plan.options;
  const SwimOptions& swim = plan.swim;
  return {{"members", options.members},
          {"engines", options.engines},
          {"threads", plan.threads},
          {"transport", plan.transport_name},
          {"profile", name_of(options.profile)},
          {"encrypt", options.encrypt},
          {"compress", options.compress},
          {"seed", options.seed},
          {"probe_interval_s", in_seconds(swim.probe_interval)},
          {"probe_interval_reason", plan.probe_interval.reason},
          {"probe_timeout_s", in_seconds(swim.probe_timeout)},
          {"gossip_interval_s", in_seconds(swim.gossip_interval)},
          {"push_pull_interval_s", in_seconds(swim.push_pull_interval)},
          {"retransmit_mult", swim.retransmit_mult},
          {"suspicion_mult", swim.suspicion_mult},
          {"suspicion_max_timeout_mult", swim.suspicion_max_timeout_mult},
          {"reconnect_interval_s", in_seconds(plan.serf.reconnect_interval)}};
}

Json bounds_json(const Bounds& bounds) {
  return {{"sweep_s", in_seconds(bounds.sweep)},
          {"suspicion_s", in_seconds(bounds.suspicion)},
          {"gossip_s", in_seconds(bounds.gossip)},
          {"exchange_s", in_seconds(bounds.exchange)}};
}

Json bootstrap_json(const Bootstrap& bootstrap) {
  return {{"converged", bootstrap.converged},
          {"populated_s", in_seconds(bootstrap.populated)},
          {"joined_s", in_seconds(bootstrap.joined)},
          {"converged_s", in_seconds(bootstrap.took)},
          {"bound_s", in_seconds(bootstrap.bound)},
          {"exchanges", bootstrap.exchanges},
          {"exchanges_failed", bootstrap.exchanges_failed},
          {"resident_bytes", bootstrap.bytes_resident},
          {"error", bootstrap.error}};
}

Json step_json(const StepResult& outcome) {
  Json json = {{"step", outcome.step.text},
               {"kind", to_text(outcome.step.kind)},
               {"subjects", outcome.subjects},
               {"passed", outcome.passed},
               {"verdict", outcome.verdict},
               {"expected", outcome.expected},
               {"began_s", in_seconds(outcome.began)},
               {"took_s", in_seconds(outcome.took)},
               {"bound_s", in_seconds(outcome.bound)},
               {"failures", outcome.failures},
               {"false_failures", outcome.false_failures},
               {"suspicions", outcome.suspicions},
               {"refutations", outcome.refutations},
               {"views_max", outcome.views_max}};
  if (outcome.step.kind == StepKind::kill_engine) json["engine"] = outcome.engine;
  if (outcome.step.kind == StepKind::event) {
    json["gossip"] = to_text(outcome.step.gossip);
    json["copies"] = outcome.copies;
    json["ids"] = outcome.ids;
  }
  if (outcome.step.kind == StepKind::starve) json["starved_s"] = in_seconds(outcome.starved);
  if (outcome.times.applied == 0) return json;
  json["applied"] = outcome.times.applied;
  json["reported_by_all"] = outcome.times.reported_by_all;
  json["reported_by_none"] = outcome.times.reported_by_none;
  json["first_suspicion"] = times_json(outcome.times.suspicion);
  json["first_report"] = times_json(outcome.times.detection);
  json["dissemination"] = times_json(outcome.times.spread);
  json["last_report"] = times_json(outcome.times.last);
  return json;
}

Json timeline_json(const Timeline& timeline) {
  Json json = Json::array();
  for (const Sample& sample : timeline.samples()) {
    json.push_back({{"t_s", in_seconds(sample.at)},
                    {"known_min", sample.known_min},
                    {"known_mean", sample.known_mean},
                    {"known_max", sample.known_max},
                    {"packets_per_s", sample.packets},
                    {"bytes_per_s", sample.bytes},
                    {"probes_per_s", sample.probes},
                    {"cores", sample.cpu_cores},
                    {"queued", sample.queued},
                    {"suspicions", sample.suspicions},
                    {"failures", sample.failures},
                    {"false_failures", sample.false_failures},
                    {"refutations", sample.refutations},
                    {"packets_lost", sample.packets_lost},
                    {"resident_bytes", sample.resident_bytes}});
  }
  return json;
}

Json counters_json(const std::vector<Snapshot>& engines) {
  std::array<std::uint64_t, counter_count> sums{};
  for (const Snapshot& engine : engines) {
    std::size_t at = 0;
#define COUNTER(name, help) sums[at++] += engine.stats.counters.name;
#include "core/api/counters.def"
#undef COUNTER
  }
  Json json = Json::object();
  for (std::size_t i = 0; i < counter_count; ++i)
    json[std::string(counter_texts[i].name)] = sums[i];
  return json;
}

std::string step_lines(const StepResult& outcome, bool colored) {
  const std::string icon = colored ? (outcome.passed ? "\x1b[32m✓\x1b[0m" : "\x1b[31m✗\x1b[0m")
                                   : (outcome.passed ? "✓" : "✗");
  std::string text =
      fmt::format("  {} {}  {}\n", icon, fit_to_width(outcome.step.text, 18), outcome.verdict);
  const auto line = [&](std::string_view name, const Histogram& times) {
    if (times.count() == 0) return;
    text += fmt::format("      {:<32}{:>10}{:>10}{:>10}\n", name, time_text(times.percentile(0.5)),
                        time_text(times.percentile(0.99)), time_text(times.max()));
  };
  line("first suspicion", outcome.times.suspicion);
  line("first report", outcome.times.detection);
  line("first report to other engines", outcome.times.spread);
  line("last report", outcome.times.last);
  text += fmt::format("      bound {}: {}\n", time_text(outcome.bound), outcome.expected);
  return text;
}

}  // namespace

bool RunResult::passed() const {
  if (interrupted || !bootstrap.converged) return false;
  for (const StepResult& outcome : steps) {
    if (!outcome.passed) return false;
  }
  return timeline.newest().false_failures == 0 && agreement.agreed();
}

std::string summary(const SwarmPlan& plan, const RunResult& result, bool colored) {
  const SwarmOptions& options = plan.options;
  const double rows = static_cast<double>(options.members) * options.engines;
  const Bootstrap& bootstrap = result.bootstrap;
  std::string text =
      fmt::format("\n{} members on {} engines, {} threads; transport {}; probe interval {}\n\n",
                  grouped(options.members), options.engines, plan.threads, plan.transport_name,
                  format_duration(plan.probe_interval.interval));
  if (bootstrap.converged) {
    text += fmt::format("  converged        after {}: {} exchanges, {} failed\n",
                        time_text(bootstrap.took), bootstrap.exchanges, bootstrap.exchanges_failed);
  } else {
    text += fmt::format("  NOT CONVERGED    {}\n", bootstrap.error);
  }
  const double resident = static_cast<double>(bootstrap.bytes_resident);
  text += fmt::format("  memory           {}, {:.0f} bytes per member per engine\n",
                      bytes_text(resident), resident / rows);
  text += fmt::format("  false positives  {}\n", result.timeline.newest().false_failures);
  if (!result.steps.empty())
    text += fmt::format("\n{:38}{:>10}{:>10}{:>10}\n", "", "p50", "p99", "max");
  for (const StepResult& outcome : result.steps) text += step_lines(outcome, colored);
  text += "\n";
  if (result.interrupted) return text + "interrupted\n";
  text += result.passed() ? "passed" : "FAILED";
  return text + fmt::format(": {} of {} steps met their bounds, {} engines, {}\n",
                            std::ranges::count(result.steps, true, &StepResult::passed),
                            options.steps.size(), result.agreement.engines,
                            result.agreement.agreed() ? "all agree" : "views differ");
}

Json report_json(const SwarmPlan& plan, const RunResult& result) {
  Json steps = Json::array();
  for (const StepResult& outcome : result.steps) steps.push_back(step_json(outcome));
  const Agreement& agreement = result.agreement;
  return {{"schema", report_schema},
          {"passed", result.passed()},
          {"interrupted", result.interrupted},
          {"took_s", in_seconds(result.took)},
          {"options", options_json(plan)},
          {"bounds", bounds_json(plan.bounds)},
          {"bootstrap", bootstrap_json(result.bootstrap)},
          {"steps", std::move(steps)},
          {"agreement",
           {{"engines", agreement.engines},
            {"views", agreement.views},
            {"alive", agreement.alive},
            {"failed", agreement.failed},
            {"left", agreement.left}}},
          {"counters", counters_json(result.engines)},
          {"timeline", timeline_json(result.timeline)}};
}

}  // namespace starling::agent::swarm
