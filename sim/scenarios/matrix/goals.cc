#include "sim/scenarios/matrix/goals.h"

#include <cmath>
#include <map>
#include <sstream>
#include <tuple>

#include "sim/scenarios/matrix/totals.h"

namespace starling::sim::matrix {

namespace {

constexpr double probe_peak_max = 2000;
constexpr double slowdown_max = 1.25;  // relative to plain SWIM
constexpr double killed_s_max = 0.020;
constexpr double degraded_s_max = 45;  // SWIM's longest suspicion timeout in a small cluster
// Pings and acks that an idle member may send per detection time, in addition to those of SWIM.
constexpr double heartbeat_datagrams = 24;

// The goals of one combination of scenario, mode, size and shard count.
struct GoalCheck {
  const std::string& scenario;
  Setup setup;
  const Totals& totals;
  const Totals* swim;  // the same combination in Mode::swim, if it ran
  double within_s;
  GoalReport& report;

  bool is(std::initializer_list<std::string_view> prefixes) const {
    return std::ranges::any_of(prefixes, [&](auto prefix) { return scenario.starts_with(prefix); });
  }

  void at_most(std::string_view measure, double value, double limit) {
    ++report.checked;
    if (value <= limit) return;
    std::ostringstream line;
    line << "scenario=" << scenario << " mode=" << to_text(setup.mode) << " size=" << setup.size
         << " shards=" << setup.shards << " " << measure << "=" << value << " limit=" << limit;
    report.missed.push_back(line.str());
  }

  bool has_swim() {
    report.skipped += swim == nullptr;
    return swim != nullptr;
  }

  void false_failures_like_swim() {
    if (!has_swim()) return;
    at_most("false_failures", static_cast<double>(totals.false_failures),
            static_cast<double>(swim->false_failures));
  }

  void time_like_swim() {
    if (totals.known_s.empty() || !has_swim()) return;
    at_most("known_s_mean", totals.known_s_mean(), slowdown_max * swim->known_s_mean());
  }

  void time_at_most(double detection_times) {
    at_most("known_s_max", totals.known_s_max(), detection_times * within_s);
  }

  void detection_times() {
    if (is({"silent"})) time_at_most(0.75);
    if (is({"kill-one"})) at_most("known_s_median", totals.known_s_median(), killed_s_max);
    if (is({"kill-67"})) time_at_most(2.5);
    if (is({"next-33"})) time_at_most(1);
    if (is({"zones"}) && setup.size <= 32)
      at_most("known_s_max", totals.known_s_max(), degraded_s_max);
    if (!is({"vanish"})) return;
    // In a small cluster, the share of victims differs from the one in the scenario's name.
    const std::size_t size = setup.size;
    if (3 * totals.victims <= size || (size <= 257 && 100 * totals.victims <= 45 * size)) {
      time_at_most(2.5);
    } else if (2 * totals.victims >= size) {
      time_like_swim();
    }
  }

  void false_failures() {
    if (is({"loss-0", "loss-10", "loss-20", "loss-30", "zones", "oneway", "broken", "reject",
            "udp-blocked", "heal", "idle", "burst"})) {
      at_most("false_failures", static_cast<double>(totals.false_failures), 0);
    }
    constexpr std::string_view slow_one = "slow-one-";
    if (is({slow_one}) && std::stod(scenario.substr(slow_one.size())) <= 4000 * within_s) {
      // Of two members, each is the slow one for the other.
      at_most("false_failures_max", static_cast<double>(totals.false_failures_max),
              setup.size == 2 ? 2 : 1);
    }
    if (is({"slow-all-2000"})) false_failures_like_swim();
  }

  void all() {
    if (setup.mode == Mode::swim) return;
    at_most("probe_peak", static_cast<double>(totals.probe_peak), probe_peak_max);
    if (setup.mode == Mode::off) {
      false_failures_like_swim();
      return time_like_swim();
    }
    detection_times();
    false_failures();
    if (is({"idle"}) && has_swim()) {
      // The goal is a whole number, and a finite run may include one more round of heartbeats.
      at_most("datagrams_per_s_above_swim", std::round(totals.mean_per_s - swim->mean_per_s),
              std::ceil(heartbeat_datagrams / within_s));
    }
  }
};

}  // namespace

GoalReport check_goals(std::span<const Result> results, Duration within) {
  std::map<std::tuple<std::string, Mode, std::size_t, std::uint32_t>, Totals> groups;
  for (const auto& [scenario, setup, measures] : results) {
    groups[{scenario, setup.mode, setup.size, setup.shards}].add(measures);
  }
  GoalReport report;
  for (const auto& [key, totals] : groups) {
    const auto& [scenario, mode, size, shards] = key;
    const auto swim = groups.find({scenario, Mode::swim, size, shards});
    GoalCheck{.scenario = scenario,
              .setup = {.mode = mode, .size = size, .shards = shards},
              .totals = totals,
              .swim = swim == groups.end() ? nullptr : &swim->second,
              .within_s = std::chrono::duration<double>(within).count(),
              .report = report}
        .all();
  }
  return report;
}

}  // namespace starling::sim::matrix
