#include "sim/command_line.h"

#include <algorithm>
#include <charconv>

#include "core/node/node_view.h"

namespace starling::sim {

namespace {

template <class Number>
std::optional<Number> number_from(std::string_view text) {
  Number value{};
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  if (error != std::errc{} || stop != end || text.empty()) return std::nullopt;
  return value;
}

// Parses a comma-separated list of fault kinds into `mask`.
bool read_kinds(std::string_view text, FaultMask& mask) {
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    const std::optional<FaultKind> kind = fault_kind_from(text.substr(0, comma));
    if (!kind) return false;
    mask.set(static_cast<std::size_t>(*kind));
    if (comma == std::string_view::npos) break;
    text.remove_prefix(comma + 1);
  }
  return true;
}

}  // namespace

std::string_view usage() {
  return "starling_sim SEED            Print the trace of one seed.\n"
         "starling_sim --seeds N       Run N consecutive seeds (0: unlimited). Stop at the\n"
         "                             first seed that violates an invariant.\n"
         "starling_sim --reduce SEED   Find the kinds of fault that a failing seed needs.\n"
         "starling_sim --detect        Measure failure detection time. Writes JSON.\n"
         "starling_sim --disseminate   Measure how fast an update spreads. Writes JSON.\n"
         "starling_sim --stalls        Run Lifeguard's overload experiment on 80 clusters of\n"
         "                             128 nodes. Exits with 1 if a healthy member marks\n"
         "                             another healthy member as failed.\n"
         "starling_sim --replay        Record and replay encrypted traffic, for --seeds N.\n"
         "                             With --serf-envelope, the attack succeeds.\n"
         "starling_sim --matrix        Measure the failure detector on degraded networks.\n"
         "                             Exits with 1 if it misses a goal.\n"
         "starling_sim --fleet         Run a large fleet, flat or in cells, through failures,\n"
         "                             events and a partition. Exits with 1 if it misses a goal.\n"
         "\n"
         "  --first SEED     First seed of a campaign or measurement (default 1).\n"
         "  --without A,B    Disable kinds of fault: loss duplicate reorder corrupt one_way\n"
         "                   partition crash power_loss pause stall slow_streams stream_loss\n"
         "                   leave set_meta user_event force_leave query move host\n"
         "                   rotate_keys name_conflict invalid_message slow_application\n"
         "                   zone_cut latency_step reject udp_blocked mass_failure\n"
         "  --large          Use 17 to 64 nodes in each seed, not only in one seed of 20.\n"
         "  --broadcast      Run the broadcast workload in each seed, with 1 to 8 shards unless\n"
         "                   --shards is given. One seed in five has no faults.\n"
         "  --order          Run the ordering workload in each seed.\n"
         "  --short          Inject faults for 2 to 10 s. Omit ordered events, KV writes and\n"
         "                   the fault-free phase.\n"
         "  --everything     Enable every feature and kind of fault in each seed.\n"
         "  --nodes N        Number of nodes (default: set by the seed; 64 for --detect and\n"
         "                   --disseminate).\n"
         "  --quiet          Do not print a line for each passing seed.\n"
         "  --demand-all     Fail if a kind of fault or behavior never occurs.\n"
         "  --repeat R       Repetitions of a measurement (default 20).\n"
         "  --shards N       Shards per node (default 1).\n"
         "  --victims V      Nodes that fail at the same time in --detect (default 1).\n"
         "  --within TIME    Detection time of all nodes in measurements.\n"
         "  --loss PERCENT   Datagram loss in --detect.\n"
         "  --dark           In --detect, power off machines instead of killing processes.\n"
         "  --profile P      Timing profile for measurements: lan (default), wan or local.\n"
         "  --json FILE      Output file for a measurement (default: standard output).\n"
         "\n"
         "Options of --matrix (a LIST is separated by commas):\n"
         "  --scenarios LIST     Prefixes of scenario names (default: all scenarios).\n"
         "  --sizes LIST         Nodes, 2 to 1024 (default 3,9,18).\n"
         "  --shards LIST        Shards per node (default 1).\n"
         "  --modes LIST         detect: every member has a detection time; off: no member\n"
         "                       has one; swim: plain SWIM (default: all three).\n"
         "  --seeds N            Seeds per combination (default 3), from --first (default 1).\n"
         "  --within TIME        Detection time of the mode detect (default 1s).\n"
         "  --serf-peers PERCENT Share of nodes that act as Serf peers (default 0).\n"
         "  --member-hours H     Length of each loss and burst scenario (default 1).\n"
         "  --json FILE          Write all runs to FILE.\n"
         "  --summary            Print a Markdown table by size range and mode.\n"
         "  --trace              Print the events of the failure detector.\n"
         "  --quiet              Do not print a line for each run.\n"
         "\n"
         "Options of --fleet:\n"
         "  --cells N            Number of cells (default 6). 1 selects a flat cluster.\n"
         "  --cell-size N        Agents per cell, 10 to 16384 (default 32).\n"
         "  --full-cells N       Run N cells in full, at least 2, and only the bridges of the\n"
         "                       other cells (default: run all cells in full).\n"
         "  --reduced-size N     Bridges that run in each other cell, 1 to 3 (default 3).\n"
         "  --scenarios LIST     idle, events, failure, rack, bridges, partition, growth,\n"
         "                       cross-zone (default: all).\n"
         "  --idle SECONDS       Length of the scenario idle (default 30).\n"
         "  --partition SECONDS  Length of the partition, at least 30 (default 120).\n"
         "  --loss PERCENT       Datagram loss once the fleet has formed (default 0).\n"
         "  --uncompressed       Disable compression, which saves a third of the CPU time.\n"
         "  --seeds N            Number of seeds (default 1), from --first (default 1).\n";
}

std::expected<CommandLine, std::string> read_command_line(
    std::span<const std::string_view> arguments) {
  using Task = CommandLine::Task;
  CommandLine line;
  const auto has = [&](std::string_view flag) { return std::ranges::count(arguments, flag) > 0; };
  if (has("--help") || has("-h")) return line;
  if (has("--fleet")) {
    std::expected<FleetRunOptions, std::string> options = read_fleet_options(arguments);
    if (!options) return std::unexpected(options.error());
    line.task = Task::fleet;
    line.fleet = std::move(*options);
    return line;
  }
  if (has("--matrix")) {
    std::expected<matrix::Options, std::string> options = matrix::read_options(arguments);
    if (!options) return std::unexpected(options.error());
    line.task = Task::matrix;
    line.matrix = std::move(*options);
    return line;
  }
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view argument = arguments[i];
    if (argument == "--quiet") {
      line.quiet = true;
      continue;
    }
    if (argument == "--everything") {
      line.run.everything = true;
      continue;
    }
    if (argument == "--order") {
      line.run.order = true;
      continue;
    }
    if (argument == "--broadcast" || argument == "--short") {
      (argument == "--short" ? line.run.short_run : line.run.broadcast) = true;
      continue;
    }
    if (argument == "--large") {
      line.run.large = true;
      continue;
    }
    if (argument == "--demand-all") {
      line.demand_all = true;
      continue;
    }
    if (argument == "--detect" || argument == "--disseminate") {
      line.task = argument == "--detect" ? Task::detect : Task::disseminate;
      continue;
    }
    if (argument == "--replay") continue;
    if (argument == "--serf-envelope") {
      line.freshness = false;
      continue;
    }
    if (argument == "--dark") {
      line.probe.dark = true;
      continue;
    }
    if (argument == "--stalls") {
      line.task = Task::stalls;
      continue;
    }
    if (!argument.starts_with("-")) {
      const auto seed = number_from<std::uint64_t>(argument);
      if (!seed) return std::unexpected("invalid seed: " + std::string(argument));
      line.task = Task::trace;
      line.seed = *seed;
      continue;
    }
    if (i + 1 == arguments.size()) {
      return std::unexpected(std::string(argument) + ": unknown option or missing value");
    }
    const std::string_view value = arguments[++i];
    const auto number = number_from<std::uint64_t>(value);
    const bool needs_number = argument != "--without" && argument != "--profile" &&
                              argument != "--json" && argument != "--within";
    if (needs_number && !number) {
      return std::unexpected(std::string(argument) +
                             ": unknown option, or the value is not a number");
    }
    if (argument == "--seeds") {
      line.task = Task::campaign;
      line.seeds = *number;
    } else if (argument == "--reduce") {
      line.task = Task::reduce;
      line.seed = *number;
    } else if (argument == "--first") {
      line.first_seed = line.probe.first_seed = line.stalls.seed = *number;
    } else if (argument == "--nodes") {
      if (*number < 2 || *number > checked_nodes_max)
        return std::unexpected("--nodes must be 2 to 4096");
      line.run.nodes = line.probe.nodes = line.stalls.nodes = *number;
    } else if (argument == "--shards") {
      if (*number < 1 || *number > shards_max) return std::unexpected("--shards must be 1 to 32");
      line.run.shards = line.probe.shards = line.stalls.shards =
          static_cast<std::uint32_t>(*number);
    } else if (argument == "--repeat") {
      line.probe.repeats = *number;
    } else if (argument == "--victims") {
      line.probe.victims = *number;
    } else if (argument == "--without") {
      if (!read_kinds(value, line.run.without)) {
        return std::unexpected("unknown kind of fault: " + std::string(value));
      }
    } else if (argument == "--profile") {
      const std::optional<Profile> profile = profile_from(value);
      if (!profile) return std::unexpected("unknown profile: " + std::string(value));
      line.probe.profile = *profile;
    } else if (argument == "--json") {
      line.json = value;
    } else if (argument == "--within") {
      const std::optional<DetectTime> within = detect_time_from(value);
      if (!within) return std::unexpected("invalid detection time: " + std::string(value));
      line.probe.within = line.stalls.within = *within;
    } else if (argument == "--loss") {
      if (*number > 99) return std::unexpected("--loss must be 0 to 99");
      line.probe.loss = static_cast<double>(*number) / 100;
    } else {
      return std::unexpected("unknown option: " + std::string(argument));
    }
  }
  if (has("--replay")) line.task = Task::replay;
  return line;
}

}  // namespace starling::sim
