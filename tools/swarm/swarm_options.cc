#include "tools/swarm/swarm_options.h"

#include <charconv>

#include "member/base/durations.h"
#include "tools/swarm/population.h"
#include "wire/base/number.h"

namespace starling::agent::swarm {
namespace {

constexpr unsigned threads_max = 256;

template <class Number>
FlagSet::Setter number(Number& target) {
  return [&target](std::string_view text) -> std::optional<std::string> {
    const char* const end = text.data() + text.size();
    const auto [at, error] = std::from_chars(text.data(), end, target);
    if (error == std::errc::result_out_of_range) return "value out of range";
    if (error != std::errc() || at != end) return "parse error";
    return std::nullopt;
  };
}

FlagSet::Setter duration(Duration& target) {
  return [&target](std::string_view text) -> std::optional<std::string> {
    const auto value = parse_duration(text);
    if (!value) return value.error();
    if (*value <= Duration::zero()) return "must be greater than 0";
    target = *value;
    return std::nullopt;
  };
}

template <class Choice>
FlagSet::Setter choice(Choice& target, std::optional<Choice> (*from)(std::string_view)) {
  return [&target, from](std::string_view text) -> std::optional<std::string> {
    const std::optional<Choice> value = from(text);
    if (!value) return "unknown value";
    target = *value;
    return std::nullopt;
  };
}

FlagSet::Setter gibibytes(std::uint64_t& target) {
  return [&target](std::string_view text) -> std::optional<std::string> {
    const double value = number_from<double>(text).value_or(0);
    if (!(value > 0) || value > 1e6) return "must be greater than 0 and at most 1000000";
    target = static_cast<std::uint64_t>(value * static_cast<double>(1u << 30));
    return std::nullopt;
  };
}

}  // namespace

std::optional<SwarmTransport> swarm_transport_from(std::string_view text) {
  if (text == "memory") return SwarmTransport::memory;
  if (text == "uring") return SwarmTransport::uring;
  if (text == "sockets") return SwarmTransport::sockets;
  return std::nullopt;
}

std::string_view to_text(SwarmTransport transport) {
  switch (transport) {
    case SwarmTransport::memory:
      return "memory";
    case SwarmTransport::uring:
      return "uring";
    case SwarmTransport::sockets:
      return "sockets";
  }
  return "";
}

FlagSet SwarmFlags::flags() {
  FlagSet set;
  set.custom({"members", "1000", "Number of members in the cluster, at most 10000000."},
             number(options_.members));
  set.custom({"engines", "16", "Number of engines. Each keeps the full member table."},
             number(options_.engines));
  set.custom({"threads", "cores", "Threads that run the engines. Default: one per core."},
             number(options_.threads));
  set.custom({"transport", "memory|uring|sockets",
              "Transport between engines. memory stays in the process.\n"
              "uring and sockets use loopback, with one address per engine."},
             choice(options_.transport, swarm_transport_from));
  set.custom({"probe-interval", "duration",
              "Probe interval. The profile's other timings scale with it.\n"
              "Default: the shortest interval that keeps CPU use at or\n"
              "below 60 %, but at least the profile's interval."},
             duration(options_.probe_interval));
  set.custom({"profile", "lan|wan|local", "Serf timing profile to start from."},
             choice(options_.profile, profile_from));
  set.boolean({"encrypt", "", "Encrypt all traffic with a key derived from the seed."},
              options_.encrypt);
  set.boolean({"compress", "", "Compress packets, as agents do. Uses much CPU time."},
              options_.compress);
  set.custom({"seed", "1", "Random seed for the scenario and the engines."}, number(options_.seed));
  set.custom({"detect", "time",
              "Detection time that members announce shortly before a kill\n"
              "step crashes them."},
             [this](std::string_view text) -> std::optional<std::string> {
               const auto time = detect_time_from(text);
               if (!time) return "expected a duration such as 1s or 500ms";
               options_.detect = *time;
               return std::nullopt;
             });
  set.text({"scenario", "steps",
            "Steps to run in order: \"kill K; wait 10s; partition 1m;\n"
            "churn R/s:20s; loss 5%:30s; starve 50%:5m; update K; leave K;\n"
            "event K RULE; kill-engine\". RULE is as in 'starling event\n"
            "-gossip'. A loss without a duration lasts 20 probe intervals."},
           scenario_);
  set.text({"json", "file",
            "Write the results to this file as JSON.\nSee docs/reference/swarm-json.md."},
           options_.json_path);
  set.custom({"limit-memory", "GiB",
              "Refuse to start if the estimated memory use exceeds this\n"
              "limit. Default: 90 % of the free memory."},
             gibibytes(options_.memory_bytes_max));
  set.custom({"timeout", "duration",
              "Fail the run after this time. Default: the sum of the\n"
              "protocol's time bounds."},
             duration(options_.timeout));
  return set;
}

std::expected<SwarmOptions, std::string> SwarmFlags::finish() {
  auto steps = parse_scenario(scenario_);
  if (!steps) return std::unexpected(steps.error());
  options_.steps = std::move(*steps);
  if (auto error = validate(options_)) return std::unexpected(*std::move(error));
  return options_;
}

std::optional<std::string> validate(const SwarmOptions& options) {
  const auto sentence = [](std::string_view name, std::uint64_t value, std::string_view rule) {
    return std::string(name) + " must be " + std::string(rule) + ", got " + std::to_string(value);
  };
  if (options.engines < 2 || options.engines > engines_limit) {
    return sentence("engines", options.engines, "between 2 and " + std::to_string(engines_limit));
  }
  if (options.members < options.engines || options.members > MemberName::member_index_limit) {
    return sentence("members", options.members, "between the number of engines and 10000000");
  }
  if (options.threads > threads_max) return sentence("threads", options.threads, "at most 256");
  if (options.probe_interval != Duration::zero() &&
      options.probe_interval < std::chrono::milliseconds(10)) {
    return "probe-interval must be at least 10ms";
  }
  std::uint64_t gone = 0;
  std::uint64_t engines_gone = 0;
  for (const ScenarioStep& step : options.steps) {
    const bool ends = step.kind == StepKind::kill || step.kind == StepKind::leave;
    if (ends) gone += step.count;
    if (step.kind == StepKind::kill_engine) {
      ++engines_gone;
      gone += options.members / options.engines + 1;
    }
    if (step.kind == StepKind::update && step.count > options.members) {
      return "step \"" + step.text + "\": count exceeds the number of members";
    }
    // Enough members must remain to form a working cluster.
    if (gone > options.members / 2) {
      return "step \"" + step.text + "\": would remove more than half of all members";
    }
  }
  if (engines_gone * 2 > options.engines)
    return "scenario would kill more than half of all engines";
  return std::nullopt;
}

}  // namespace starling::agent::swarm
