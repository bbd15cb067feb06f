// A small fleet of whole nodes, which join through seeds, restart and leave.
#pragma once

#include "tests/node/node_cluster.h"

namespace starling::fleet {

using namespace std::chrono_literals;

// By default, the machines have no data directories, so that a restart keeps no contacts.
struct WholeFleetTest : testing::Test, node::NodeCluster {
  using NodeCluster::NodeCluster;

  // Each letter is the cell of one machine. A capital one is a directory and a seed.
  bool form(std::string letters) {
    cells = std::move(letters);
    for (std::size_t machine = 0; machine < cells.size(); ++machine) boot(machine);
    run_for(30s);
    return all_ready();
  }
  void boot(std::size_t machine) {
    cut_power(machine);
    node::NodeSetup setup{
        .options = {.tags = {{"svc.web", "80"}}},
        .cell = FleetOptions{.cell = std::string(1, static_cast<char>(cells[machine] | ' ')),
                             .directory = cells[machine] < 'a',
                             .serf = cells[machine] == serf_cell},
        .kv = false};
    if (has_disks) setup.disk = &disk(machine);
    setup.options.zone = zones.substr(std::min(machine, zones.size()), 1);
    setup.options.detect = detect;
    setup.options.reconnect_timeout = reconnect_timeout;
    setup.options.tombstone_timeout = tombstone_timeout;
    if (subscribes && !setup.cell->directory) setup.cell->subscriptions = {"svc.web"};
    for (std::size_t seed = 0; seed < cells.size(); ++seed) {
      if (cells[seed] < 'a' || seed == ordinary_seed)
        setup.options.retry_join.push_back(sim::name_of(sim::node_id(seed)));
    }
    adjust(machine, setup);
    world.start(sim::node_id(machine), std::move(setup));
  }
  // Drops the traffic between two ports, in both directions. Backbone ports begin at `size`.
  void block(const std::function<bool(std::size_t, std::size_t)>& blocks) {
    world.links().add_rule(
        ++rules, {.action = [=](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
          return blocks(index_of(from), index_of(to)) || blocks(index_of(to), index_of(from))
                     ? sim::LinkAction::drop
                     : sim::LinkAction::pass;
        }});
  }
  // Separates the first machines from the others.
  void cut_off(std::size_t machines) {
    block([=](std::size_t one, std::size_t other) {
      return one % size < machines && other % size >= machines;
    });
  }
  bool retains(std::size_t observer, std::size_t subject) {
    View& view = fleet_at(observer).view;
    const auto row = view.members().row_of(sim::name_of(sim::node_id(subject)));
    return row && view.retains(*row);
  }
  bool was_isolated(std::size_t machine) {
    const incidents::Report& report = host(machine)->node.incident_list.report();
    return std::ranges::count(report.open, "isolated", &incidents::Incident::kind) +
               std::ranges::count(report.ended, "isolated", &incidents::Incident::kind) >
           0;
  }
  Node& fleet_at(std::size_t machine) { return host(machine)->cell->fleet; }
  // Returns the machines of a cell that are bridges, or those that are none.
  std::vector<std::size_t> machines_of(char cell, bool bridges) {
    std::vector<std::size_t> all;
    for (std::size_t machine = 0; machine < cells.size(); ++machine) {
      if (cells[machine] == cell && fleet_at(machine).topology.bridge_rank().has_value() == bridges)
        all.push_back(machine);
    }
    return all;
  }
  MemberStatus status_at(std::size_t observer, std::size_t subject) {
    return host(observer)
        ->members()
        .find(sim::name_of(sim::node_id(subject)))
        .value_or(member::MemberView{})
        .status;
  }
  // Restarts these machines at once, and expects that no ready agent omits any of the others.
  void restart(const std::set<std::size_t>& machines, Duration downtime) {
    for (const std::size_t machine : machines) cut_power(machine);
    run_for(downtime);
    for (const std::size_t machine : machines) boot(machine);
    for (int step = 0; step < 800; ++step) {
      run_for(50ms);
      for (std::size_t observer = 0; observer < cells.size(); ++observer) {
        if (!host(observer)->ready() || !fleet_at(observer).view.complete()) continue;
        for (std::size_t subject = 0; subject < cells.size(); ++subject) {
          ASSERT_TRUE(machines.contains(subject) ||
                      status_at(observer, subject) == MemberStatus::alive)
              << observer << " omits " << subject << " at step " << step << " after "
              << downtime / 1ms;
        }
      }
    }
  }

  std::string cells;
  std::string zones;                         // a letter for each machine, or empty
  std::string detect;                        // of every machine
  std::optional<std::size_t> ordinary_seed;  // a seed that is no directory
  bool subscribes = true;
  bool has_disks = false;
  std::function<void(std::size_t machine, node::NodeSetup&)> adjust = [](auto, auto&) {};
  char serf_cell = 0;  // the letter of the cell without a label
  Duration reconnect_timeout = 24h, tombstone_timeout = 24h;
  std::uint32_t rules = 0;
};

}  // namespace starling::fleet
