// Scenario: the steps that run in sequence on a swarm after bootstrap.
//
// A scenario is written as steps separated by ';'. Each step is a keyword with arguments:
//   kill 1000; wait 10s; partition 1m; churn 50/s:20s; loss 5%:30s; starve 50%:5m;
//   update 100; leave 10; event 20 hops; kill-engine
// Value types only.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/time.h"
#include "core/serf/stop_rule.h"

namespace starling::agent::swarm {

enum class StepKind : std::uint8_t {
  kill,         // `count` random members crash
  kill_engine,  // one engine crashes with all its hosted members
  partition,    // the engines are split into two halves for `length`
  churn,        // for `length`, `rate` members per second crash and restart with new metadata
  loss,         // for `length`, each datagram is dropped with `probability`
  starve,       // for `length`, the share `probability` of CPU time is withheld
  update,       // `count` random members change their metadata
  leave,        // `count` random members leave
  event,        // `count` random members each send a user event with the stop rule `gossip`
  wait,         // pauses for `length`
};
std::string_view to_text(StepKind kind);

struct ScenarioStep {
  StepKind kind{};
  std::uint32_t count = 0;
  double rate = 0;         // per second
  double probability = 0;  // 0..1
  StopRule gossip;
  Duration length{};  // for `loss`, zero means SwarmPlan::loss_length
  std::string text;   // the step as written in the scenario
};

// Limits the size of the report.
inline constexpr std::size_t steps_max = 64;

// Parses a scenario. The error names the invalid step and the reason.
std::expected<std::vector<ScenarioStep>, std::string> parse_scenario(std::string_view script);

}  // namespace starling::agent::swarm
