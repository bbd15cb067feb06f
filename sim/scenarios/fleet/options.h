// The options of `starling_sim --fleet`. usage() in sim/scenarios/command_line.h describes them.
#pragma once

#include <expected>
#include <functional>
#include <set>
#include <span>
#include <string>

#include "sim/scenarios/fleet/layout.h"

namespace starling::sim {

struct FleetRunOptions {
  FleetLayout layout;
  std::uint64_t first_seed = 1, seeds = 1;
  std::size_t loss_percent = 0;  // of datagrams, once the fleet has formed
  std::size_t idle_seconds = 30, partition_seconds = 120, churn_seconds = 60;
  std::size_t senders = 50'000;
  // sim/README.md lists further scenarios.
  std::set<std::string, std::less<>> scenarios = {"idle",    "events",    "failure", "rack",
                                                  "bridges", "partition", "growth",  "cross-zone"};
};

// Returns a message for the user if an option is unknown or out of range.
std::expected<FleetRunOptions, std::string> read_fleet_options(
    std::span<const std::string_view> arguments);

}  // namespace starling::sim
