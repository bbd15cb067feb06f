#include <array>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/command.h"
#include "core/serf/coordinate.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

Help rtt_help() {
  RequestFlags options;
  return help_text("rtt [options] node1 [node2]",
                   "  Estimates the round-trip time between two members from their network\n"
                   "  coordinates. node2 defaults to the agent's own member. In a fleet, both\n"
                   "  members must be in the agent's cell.\n",
                   options.flags());
}

struct Pair {
  std::string from, to;
};

int print(const Pair& nodes, Duration round_trip, const FormatFlag& format, Console& console) {
  const double ms = seconds_of(round_trip) * 1000;
  if (format.json()) {
    print_json(console.out,
               {{"node1", nodes.from}, {"node2", nodes.to}, {"rtt_ns", round_trip.count()}});
    return 0;
  }
  console.out << fmt::format("Estimated {} <-> {} rtt: {:.3f} ms\n", nodes.from, nodes.to, ms);
  return 0;
}

int run_rtt(std::span<const std::string> arguments, Console& console) {
  RequestFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, rtt_help(), console);
  if (!positional) return positional.error();
  if (positional->empty() || positional->size() > 2) {
    return refuse("One or two node names must be specified", rtt_help(), console);
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  Pair nodes{.from = positional->front(), .to = positional->back()};
  std::optional<std::string> cell;
  if (positional->size() == 1) {
    auto stats = client->stats();
    if (!stats) {
      return console.fail("Error querying agent: " + stats.error());
    }
    const auto agent = stats->find("agent");
    if (agent == stats->end() || !agent->second.contains("name")) {
      return console.fail("Error querying agent: response contains no agent name");
    }
    nodes.to = agent->second.at("name");
    cell = (*stats)["starling"]["cell"];
  }
  std::array<Coordinate, 2> coordinates;
  const std::array<std::string*, 2> names{&nodes.from, &nodes.to};
  for (std::size_t i = 0; i < names.size(); ++i) {
    const auto known = client->coordinate({.node = *names[i]});
    if (!known) {
      return console.fail("Error getting coordinates: " + known.error());
    }
    if (!*known) {
      if (!cell) cell = own_cell(*client);
      return console.fail(
          "Could not find a coordinate for node " + go_quote(*names[i]) +
          (cell->empty() ? "" : "; this agent has coordinates only for cell " + go_quote(*cell)));
    }
    coordinates[i] = **known;
  }
  return print(nodes, distance(coordinates[0], coordinates[1]), options.format, console);
}

}  // namespace

Command rtt_command() {
  return {"rtt", "Estimate the round-trip time between two members", rtt_help(), run_rtt};
}

}  // namespace starling::agent::cli
