// The options of `starling_sim --matrix`, and their parser.
#pragma once

#include <expected>
#include <functional>
#include <span>
#include <vector>

#include "core/base/time.h"
#include "sim/scenarios/matrix/result.h"

namespace starling::sim::matrix {

inline constexpr std::size_t size_max = 1024;

// The matrix runs every combination of scenario, mode, size, shard count and seed.
struct Options {
  std::vector<std::string> scenarios;  // names or prefixes; empty selects all scenarios
  std::vector<Mode> modes{all_modes.begin(), all_modes.end()};
  std::vector<std::size_t> sizes{3, 9, 18};
  std::vector<std::uint32_t> shards{1};
  std::uint64_t first_seed = 1;
  std::uint64_t seeds = 3;
  Duration within = std::chrono::seconds(1);  // the detection time in Mode::detect
  double serf_share = 0;                      // share of nodes that act as Serf peers, 0 to 1
  double member_hours = 1;  // length of a loss or burst scenario, which lasts at least 30 s
  std::string json;         // output file; empty: none
  bool summary = false;     // prints the Markdown table
  bool trace = false;       // prints the events of the failure detector during each scenario
  bool quiet = false;       // suppresses the line for each run
  std::function<void(std::string_view line)> on_trace;  // receives the lines that `trace` asks for
};

// Returns the options, or a message for the user.
std::expected<Options, std::string> read_options(std::span<const std::string_view> arguments);

}  // namespace starling::sim::matrix
