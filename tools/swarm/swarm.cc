#include "tools/swarm/swarm.h"

#include <algorithm>
#include <bit>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/container_limits.h"
#include "agent/base/text_file.h"
#include "io/clock.h"
#include "member/base/durations.h"
#include "tools/swarm/bootstrap.h"
#include "tools/swarm/engine_plan.h"
#include "tools/swarm/report.h"
#include "tools/swarm/scenario_step.h"
#include "tools/swarm/view.h"

namespace starling::agent::swarm {
namespace {

// The probe cost is measured only above this member count. Up to it, any machine can send one probe
// per member per second.
constexpr std::uint32_t measure_cost_above = 20'000;

// The default run timeout: the sum of the steps' bounds, plus an allowance for the bootstrap.
Duration default_run_timeout(const SwarmPlan& plan) {
  const SwarmOptions& options = plan.options;
  const Bounds& bounds = plan.bounds;
  const auto rounds = static_cast<unsigned>(std::bit_width(options.engines - 1));
  Duration sum = std::chrono::minutes(1) + bounds.exchange * (2 * rounds + 8) +
                 std::chrono::microseconds(20) * options.members;
  for (const ScenarioStep& step : options.steps) {
    const double churned = step.rate * std::chrono::duration<double>(step.length).count();
    const auto updates = std::min<double>(step.count + 2 * churned, 1e9);
    sum += step.length + plan.loss_length + bounds.detection(static_cast<std::uint32_t>(updates)) +
           bounds.repair(options.members) + plan.serf.broadcast_timeout * 100;
  }
  return sum;
}

void print_plan(const SwarmPlan& plan, std::ostream& out) {
  out << fmt::format(
             "{} members on {} engines, {} threads, transport {}, about {:.2f} GiB\nprobe interval "
             "{}: {}\n",
             plan.options.members, plan.options.engines, plan.threads,
             to_text(plan.options.transport),
             static_cast<double>(memory_needed(plan.options)) / (1u << 30),
             format_duration(plan.probe_interval.interval), plan.probe_interval.reason)
      << std::flush;
}

void run_scenario(SwarmController& controller, RunResult& result, const SwarmPlan& plan) {
  result.bootstrap = bootstrap(controller);
  if (result.bootstrap.converged) {
    // Updates left in the queues by the bootstrap would distort the steps' measurements.
    controller.wait({"draining gossip queues", plan.bounds.drain(65'536)},
                    [&] { return result.timeline.newest().queued == 0; });
  }
  for (const ScenarioStep& step : plan.options.steps) {
    if (!result.bootstrap.converged || result.interrupted) break;
    result.steps.push_back(run_step(controller, step));
  }
  result.agreement = controller.agreement();
}

}  // namespace

SwarmPlan make_plan(const SwarmOptions& options, unsigned cores, Duration measured_cost) {
  SwarmPlan plan{.options = options};
  plan.threads = options.threads > 0 ? options.threads : std::max(1u, cores);
  plan.threads = std::min(plan.threads, options.engines);
  const unsigned busy = std::min(plan.threads, std::max(1u, cores));
  plan.probe_interval =
      options.probe_interval > Duration::zero()
          ? ProbeIntervalChoice{options.probe_interval, "set with -probe-interval"}
          : choose_probe_interval(options.profile, options.members, busy,
                                  probe_cost(options.members, options.encrypt, measured_cost));
  plan.swim = swim_options(options.profile, plan.probe_interval.interval, options.size());
  plan.serf = serf_options(options.profile, plan.probe_interval.interval);
  plan.bounds = Bounds(plan.swim, plan.serf, options.size());
  plan.loss_length = 20 * plan.probe_interval.interval;
  plan.timeout = options.timeout > Duration::zero() ? options.timeout : default_run_timeout(plan);
  plan.transport_name = to_text(options.transport);
  return plan;
}

Duration measure_probe_cost(const SwarmOptions& options, unsigned cores) {
  constexpr std::uint32_t probes_per_second = 10'000;  // per thread; easy even for a slow machine
  SwarmOptions small{
      .members = 1'000,
      .engines = std::min(options.engines, 64u),
      .threads = std::min({options.threads > 0 ? options.threads : cores, cores, 8u}),
      .encrypt = options.encrypt,
      .compress = options.compress,
      .timeout = std::chrono::seconds(10)};
  small.threads = std::clamp(small.threads, 1u, small.engines);
  small.probe_interval =
      Duration(std::chrono::seconds(1)) * small.members / (probes_per_second * small.threads);
  const SwarmPlan plan = make_plan(small, cores);
  Population population(small.members, small.engines);
  auto pool = EnginePool::create(small, plan.swim, plan.serf, plan.threads, population);
  if (!pool || (*pool)->start()) return {};
  RunResult result;
  SwarmController controller(plan, population, **pool, result,
                             [](const RunStatus&) { return true; });
  if (!bootstrap(controller).converged) return {};
  const auto probes = [&] {
    std::int64_t sum = 0;
    for (const Snapshot& engine : controller.engines()) {
      sum += static_cast<std::int64_t>(engine.stats.counters.probes_sent);
    }
    return sum;
  };
  const std::int64_t probes_before = probes();
  const Duration before = process_usage().cpu_time;
  controller.wait({"measuring probe cost", std::chrono::seconds(1)}, [] { return false; });
  const std::int64_t sent = probes() - probes_before;
  return sent > 0 ? (process_usage().cpu_time - before) / sent : Duration{};
}

std::expected<bool, std::string> run_swarm(const SwarmOptions& options, SwarmConsole& console) {
  if (const auto error = validate(options)) return std::unexpected(*error);
  if (const auto error = validate_memory(options, memory_available())) {
    return std::unexpected(*error);
  }
  std::optional<ResultFile> file;
  if (!options.json_path.empty()) {
    auto opened = ResultFile::open(options.json_path);
    if (!opened) return std::unexpected(opened.error());
    file = std::move(*opened);
  }
  std::ostream nowhere(nullptr);
  std::ostream& text = console.json ? nowhere : console.out;
  const unsigned cores = worth_of(std::thread::hardware_concurrency(), container_limits());
  const bool measures_cost =
      options.probe_interval == Duration::zero() && options.members > measure_cost_above;
  SwarmPlan plan =
      make_plan(options, cores, measures_cost ? measure_probe_cost(options, cores) : Duration{});
  print_plan(plan, text);
  Population population(options.members, options.engines);
  auto pool = EnginePool::create(options, plan.swim, plan.serf, plan.threads, population);
  if (!pool) return std::unexpected(pool.error());
  plan.transport_name = (*pool)->transport_name();
  if (const auto error = (*pool)->start()) return std::unexpected(*error);

  RunResult result;
  {
    View view(text);
    SwarmController controller(plan, population, **pool, result, [&](const RunStatus& status) {
      view.show(status, io::MonotonicClock::now());
      return !console.interrupted || !console.interrupted();
    });
    run_scenario(controller, result, plan);
  }
  (*pool)->stop();
  text << summary(plan, result, console.colored) << std::flush;
  if (!file && !console.json) return result.passed();
  const std::string json = report_json(plan, result).dump(1) + "\n";
  if (console.json) console.out << json << std::flush;
  if (file) {
    if (const auto done = file->write(json); !done) return std::unexpected(done.error());
  }
  return result.passed();
}

}  // namespace starling::agent::swarm
