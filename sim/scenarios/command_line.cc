#include "sim/scenarios/command_line.h"

#include <algorithm>

#include "core/state/node_view.h"
#include "sim/scenarios/read_number.h"

namespace starling::sim {

namespace {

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

// Returns the field that the option `name` sets to true, or nullptr.
bool* campaign_flag(std::string_view name, CommandLine& line) {
  if (name == "--quiet") return &line.quiet;
  if (name == "--demand-all") return &line.demand_all;
  if (name == "--keep-going") return &line.keep_going;
  if (name == "--operators") return &line.operators;
  if (name == "--everything") return &line.run.everything;
  if (name == "--order") return &line.run.order;
  if (name == "--broadcast") return &line.run.broadcast;
  if (name == "--short") return &line.run.short_run;
  return name == "--large" ? &line.run.large : nullptr;
}

// Returns false if the option is unknown or its value is invalid.
bool read_campaign_option(std::string_view name, std::string_view value, CommandLine& line) {
  if (name == "--first") return read_number(value, 0, UINT64_MAX, line.first_seed);
  if (name == "--features") return (line.features = Features::from(value)).has_value();
  if (name == "--having") return (line.having = Features::from(value)).has_value();
  if (name == "--without") return read_kinds(value, line.run.without);
  if (name == "--seeds" && read_number(value, 0, UINT64_MAX, line.seeds)) {
    line.task = CommandLine::Task::campaign;
  } else if (name == "--reduce" && read_number(value, 0, UINT64_MAX, line.seed)) {
    line.task = CommandLine::Task::reduce;
  } else if (name == "--nodes" && read_number(value, 2, checked_nodes_max, line.stalls.nodes)) {
    line.run.nodes = line.stalls.nodes;
  } else if (name == "--shards" && read_number(value, 1, shards_max, line.stalls.shards)) {
    line.run.shards = line.stalls.shards;
  } else if (const auto within = detect_time_from(value); name == "--within" && within) {
    line.stalls.within = *within;
  } else {
    return false;
  }
  return true;
}

}  // namespace

std::string_view usage() {
  return "starling_sim SEED            Print the trace of one seed.\n"
         "starling_sim --seeds N       Run N consecutive seeds (0: unlimited). Stop at the\n"
         "                             first seed that violates an invariant.\n"
         "starling_sim --reduce SEED   Find the kinds of fault that a failing seed needs.\n"
         "starling_sim --stalls        Run Lifeguard's overload experiment on 80 clusters of\n"
         "                             128 nodes. Exits with 1 if a healthy member marks\n"
         "                             another healthy member as failed.\n"
         "starling_sim --replay        Record and replay encrypted traffic, for --seeds N.\n"
         "                             With --serf-envelope, the attack succeeds.\n"
         "starling_sim --operators     Restart, reinstall, add and remove whole nodes under\n"
         "                             client load, for SEED, --seeds N or --reduce SEED.\n"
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
         "  --short          Inject faults for 2 to 10 s. Omit the fault-free phase.\n"
         "  --everything     Enable every feature and kind of fault in each seed.\n"
         "  --nodes N        Number of nodes, 2 to 4096 (default: set by the seed).\n"
         "  --quiet          Do not print a line for each passing seed.\n"
         "  --keep-going     Continue after a failing seed.\n"
         "  --demand-all     Fail if a kind of fault or behavior never occurs.\n"
         "  --shards N       Shards per node, 1 to 32 (default 1).\n"
         "  --within TIME    Detection time of all nodes in --stalls.\n"
         "\n"
         "Options of --operators:\n"
         "  --features A,B   Use exactly these features (default: set by the seed). They are\n"
         "                   listed in sim/scenarios/operators/features.h.\n"
         "  --having A,B     Skip the seeds that lack one of these features.\n"
         "\n"
         "Options of --matrix (a LIST is separated by commas):\n"
         "  --scenarios LIST     Scenario names or their prefixes (default: all).\n"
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
         "                       cross-zone (the default), and boot, placement, query, kv,\n"
         "                       churn, keys, senders, outage.\n"
         "  --senders N          Senders in the scenario senders (default 50000).\n"
         "  --churn SECONDS      Minimum length of the scenario churn (default 60).\n"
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
    const std::string_view name = arguments[i];
    if (bool* const flag = campaign_flag(name, line)) {
      *flag = true;
      if (flag != &line.quiet && flag != &line.demand_all && flag != &line.keep_going)
        line.seed_options += " " + std::string(name);
    } else if (name == "--serf-envelope") {
      line.freshness = false;
    } else if (name == "--stalls") {
      line.task = Task::stalls;
    } else if (read_number(name, 0, UINT64_MAX, line.seed)) {
      line.task = Task::trace;
    } else if (name != "--replay" &&
               (++i == arguments.size() || !read_campaign_option(name, arguments[i], line))) {
      return std::unexpected("unknown option or invalid value; see --help: option=" +
                             std::string(name));
    } else if (name == "--without" || name == "--nodes" || name == "--shards" ||
               name == "--features") {
      line.seed_options += " " + std::string(name) + " " + std::string(arguments[i]);
    }
  }
  line.stalls.seed = line.first_seed;
  if (has("--replay")) line.task = Task::replay;
  return line;
}

}  // namespace starling::sim
