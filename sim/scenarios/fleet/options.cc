#include "sim/scenarios/fleet/options.h"

#include <algorithm>
#include <ranges>

#include "sim/scenarios/read_number.h"
#include "sim/world/node_id.h"

namespace starling::sim {

namespace {

bool read_fleet_scenarios(std::string_view list, FleetRunOptions& options) {
  options.scenarios.clear();
  for (const auto part : std::views::split(list, ',')) {
    options.scenarios.emplace(part.begin(), part.end());
  }
  if (options.scenarios.contains("growth") || options.scenarios.contains("cross-zone")) {
    options.scenarios.emplace("idle");
  }
  options.layout.kv = options.scenarios.contains("kv");
  options.layout.default_logs = options.scenarios.contains("senders");
  auto known = FleetRunOptions{}.scenarios;
  known.insert({"boot", "outage", "placement", "query", "kv", "churn", "keys", "senders"});
  return std::ranges::includes(known, options.scenarios);
}

bool read_fleet_option(std::string_view name, std::string_view value, FleetRunOptions& options) {
  FleetLayout& layout = options.layout;
  if (name == "--cells") return read_number(value, 1, nodes_max, layout.cells);
  if (name == "--cell-size") return read_number(value, 10, 16'384, layout.cell_size);
  if (name == "--full-cells") return read_number(value, 2, nodes_max, layout.full_cells_max);
  if (name == "--reduced-size") return read_number(value, 1, 3, layout.reduced_size);
  if (name == "--seeds") return read_number(value, 1, UINT64_MAX, options.seeds);
  if (name == "--first") return read_number(value, 0, UINT64_MAX, options.first_seed);
  if (name == "--loss") return read_number(value, 0, 100, options.loss_percent);
  if (name == "--idle") return read_number(value, 1, 86'400, options.idle_seconds);
  if (name == "--churn") return read_number(value, 1, 86'400, options.churn_seconds);
  if (name == "--senders") return read_number(value, 1, 1'000'000, options.senders);
  if (name == "--partition") return read_number(value, 30, 3'600, options.partition_seconds);
  return name == "--scenarios" && read_fleet_scenarios(value, options);
}

}  // namespace

std::expected<FleetRunOptions, std::string> read_fleet_options(
    std::span<const std::string_view> arguments) {
  FleetRunOptions options;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view name = arguments[i];
    if (name == "--fleet") continue;
    if (name == "--uncompressed") {
      options.layout.compress = false;
    } else if (++i == arguments.size() || !read_fleet_option(name, arguments[i], options)) {
      return std::unexpected("unknown option or invalid value; see --help: option=" +
                             std::string(name));
    }
  }
  // Each agent needs a second node for its backbone engine.
  if (options.layout.agents() > nodes_max / 2) {
    return std::unexpected("too many agents; lower --cells or --full-cells: max=" +
                           std::to_string(nodes_max / 2));
  }
  return options;
}

}  // namespace starling::sim
