// The plan and the results of a swarm run. The controller fills them; the view and the report
// display them.
//
// Value types only.
#pragma once

#include <string>
#include <vector>

#include "tools/swarm/agreement.h"
#include "tools/swarm/step_tracker.h"
#include "tools/swarm/swarm_options.h"
#include "tools/swarm/timeline.h"
#include "tools/swarm/timing.h"

namespace starling::agent::swarm {

// The parameters that are fixed before the first engine starts.
struct SwarmPlan {
  SwarmOptions options;
  unsigned threads = 1;
  ProbeIntervalChoice probe_interval;
  SwimOptions swim;
  SerfOptions serf;
  Bounds bounds{SwimOptions{}, SerfOptions{}, Size{1, 1}};
  Duration loss_length{};  // duration of a "loss" step that specifies none
  Duration timeout{};
  std::string transport_name;
};

struct StepResult {
  ScenarioStep step;
  std::uint32_t engine = 0;  // kill-engine: the index of the stopped engine
  std::uint32_t subjects = 0;
  bool passed = false;
  std::string verdict;   // the outcome, as one sentence
  std::string expected;  // the pass condition and the formula of the bound
  Duration began{};      // relative to the start of the run
  Duration took{};       // until the pass condition held or the bound expired
  Duration bound{};
  StepTracker::Result times;
  std::uint64_t failures = 0;  // failure reports during the step, summed over all engines
  std::uint64_t false_failures = 0;
  std::uint64_t refutations = 0;
  std::uint64_t suspicions = 0;
  std::uint32_t views_max = 0;  // the largest number of distinct views at one time
  double copies = 0, ids = 0;   // event: mean number sent per engine and event
  Duration starved{};           // starve: CPU time withheld from the engines
};

struct Bootstrap {
  bool converged = false;
  Duration populated{};  // until every engine has added its hosted members
  Duration joined{};     // until all planned exchanges have finished
  Duration took{};       // until every engine has all members
  Duration bound{};
  unsigned exchanges = 0;
  unsigned exchanges_failed = 0;
  std::uint64_t bytes_resident = 0;
  std::string error;
};

struct RunResult {
  Bootstrap bootstrap;
  std::vector<StepResult> steps;
  Timeline timeline;
  Agreement agreement;  // at the end
  std::vector<Snapshot> engines;
  Duration took{};
  bool interrupted = false;
  bool passed() const;
};

// The state that the view displays during a run.
struct RunStatus {
  const RunResult* result = nullptr;
  Duration elapsed{};
  std::string activity;  // the current activity, such as "kill 1000"
  double progress = 0;   // 0..1
};

}  // namespace starling::agent::swarm
