// LabOptions: the options of `starling lab`, their flags, and the experiments that they define.
//
// A value type, filled from the command line or by a test.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "agent/cli/list_flags.h"
#include "sim/lab/experiment.h"

namespace starling::agent::lab {

struct LabOptions {
  std::vector<std::uint32_t> members{1'000};
  std::vector<StopRule> rules;
  std::vector<double> losses{0};
  std::string network = "lan";  // the value of -latency
  sim::lab::Latency latency = sim::lab::Latency::of(Profile::lan);
  sim::lab::Timing timing = sim::lab::Timing::of(Profile::lan);
  std::uint32_t event_bytes = 100;
  double serf_share = 0;
  double dead_share = 0;
  double churn = 0;
  std::uint32_t fanout = 0;          // peers to send to per round; 0: each rule's default
  std::optional<Duration> interval;  // memberlist's gossip interval, if set with -interval
  bool repair = true;
  bool id_gossip = false;
  bool busy = false;
  bool engines = false;  // run production engines instead of the model
  bool check = false;    // compare the model with engines and with theory

  std::uint32_t runs = 20;
  std::uint64_t seed = 1;
  unsigned threads = 0;  // 0: one per core
  std::optional<Duration> within;
  std::string json_path, html_path, csv_path;  // empty: write no file
};

// Every combination of members, loss and rule. The rule varies fastest, so the experiments to
// compare are adjacent. `count` models unmodified memberlist and therefore runs without repair.
std::vector<sim::lab::Experiment> experiments(const LabOptions& options);

// The flags of the command. Call finish() after parsing.
class LabFlags {
 public:
  LabFlags();
  FlagSet flags();
  // Returns the validated options or an error message.
  std::expected<LabOptions, std::string> finish();

 private:
  LabOptions options_;  // members, losses and runs stay empty or 0 unless a flag sets them
  bool no_repair_ = false;
};

}  // namespace starling::agent::lab
