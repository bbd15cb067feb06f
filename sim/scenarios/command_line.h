// Parses the command line of starling_sim. Errors are returned as messages for the user.
#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>

#include "sim/scenarios/campaign.h"
#include "sim/scenarios/fleet/options.h"
#include "sim/scenarios/matrix/options.h"
#include "sim/scenarios/operators/features.h"
#include "sim/scenarios/stalls.h"

namespace starling::sim {

struct CommandLine {
  enum class Task : std::uint8_t { trace, campaign, reduce, stalls, replay, matrix, fleet, help };
  Task task = Task::help;
  std::uint64_t seed = 0;            // for trace and reduce
  std::uint64_t seeds = 0;           // number of seeds in a campaign; 0: unlimited
  std::uint64_t first_seed = 1;      // a campaign runs consecutive seeds from this one
  bool quiet = false;                // suppresses the line for each passing seed
  bool demand_all = false;           // fails a campaign if any coverage count is 0
  bool freshness = true;             // for replay; false selects Serf's envelope
  bool keep_going = false;           // continues a campaign after a failing seed
  bool operators = false;            // selects the operator campaign
  std::optional<Features> features;  // of every seed of the operator campaign
  std::optional<Features> having;    // that campaign skips the seeds without them
  std::string seed_options;          // the arguments that a seed depends on, each after a space
  RunOptions run;
  StallOptions stalls;
  matrix::Options matrix;
  FleetRunOptions fleet;
};

std::expected<CommandLine, std::string> read_command_line(
    std::span<const std::string_view> arguments);

std::string_view usage();

}  // namespace starling::sim
