// FleetCluster runs the agents of a FleetLayout in one World, with a checker and a traffic meter.
//
// Each agent is a NodeHost without a data directory. Traffic is encrypted, and each
// hop takes 0.9 to 1.1 ms. Single-threaded.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "sim/scenarios/fleet/checker.h"
#include "sim/scenarios/fleet/meter.h"
#include "sim/world/node_host.h"

namespace starling::sim {

// Broadcasts a user event from `cell` to all cells, as soon as the rate limit allows.
void send_fleet_event(member::Member& cell, std::string_view name, std::string_view payload);

// Returns the options of a world for `layout`. A cell's engine holds at least `cell_members`.
WorldOptions fleet_world(const FleetLayout& layout, std::uint64_t seed,
                         std::size_t cell_members = 0);

// An agent with several roles counts as the last of them in this list.
enum class FleetRole : std::uint8_t { ordinary, subscriber, bridge, directory };
inline constexpr std::size_t fleet_roles = 4;

class FleetCluster {
 public:
  // Totals of both engines of an agent, since the start of the run.
  struct Usage {
    std::uint64_t bytes = 0, cross_zone_bytes = 0, polls = 0;
  };

  FleetCluster(const FleetLayout& layout, std::uint64_t seed);
  ~FleetCluster();

  World& world() { return world_; }
  FleetChecker& checker() { return checker_; }

  // Starts all agents, and runs until they have converged. Returns false on a timeout.
  // `progress` receives a line for each step of the start, and then for each simulated second.
  bool form(const TraceSink& progress = [](std::string_view) {});
  // Starts a stopped agent, which joins through a running member of its cell.
  void start(std::size_t agent);
  void power_off(std::size_t agent);
  // Powers the agent off and returns the bytes that this frees: engine pages and heap.
  std::size_t release_memory(std::size_t agent);
  // Drops all traffic between `zone` and the other zones, until Links::heal_all().
  void isolate(std::size_t zone);
  // Sends a fleet-wide user event, which the checker follows.
  void send_event(std::size_t agent);

  // Runs until `done`, which is evaluated every `step`. Returns the time taken, or nullopt after
  // `limit`.
  std::optional<Duration> await(Duration limit, Duration step, const std::function<bool()>& done);
  // Returns true if each cell, the backbone, each directory and each subscriber lists as many live
  // members as it should, and no cell is unreachable. Requires that all agents run.
  bool converged();

  bool running(std::size_t agent) const { return agents_[agent] != nullptr; }
  std::size_t running_agents() const;
  std::size_t running_engines() const;
  Usage usage(std::size_t agent) const;
  // These require that the agent, or the observer, runs.
  NodeHost& host(std::size_t agent);
  fleet::Node& fleet_node(std::size_t agent);  // not in a flat cluster
  FleetRole role(std::size_t agent);
  std::optional<unsigned> bridge_rank(std::size_t agent);
  bool lists_as_failed(std::size_t observer, std::size_t subject);
  std::size_t unreachable_cells(std::size_t directory);

 private:
  struct Agent;

  NodeId backbone_node(std::size_t agent) const { return node_id(agents_.size() + agent); }
  std::size_t zone_of_node(NodeId node) const {
    return layout_.zone_of(index_of(node) % agents_.size());
  }
  void launch(std::size_t agent, std::size_t contact);
  void launch_cells(std::size_t begin, std::size_t end, const TraceSink& progress);
  std::string backbone_progress();
  bool cells_converged();
  bool view_converged(std::size_t agent, std::size_t backbone_size);

  const FleetLayout layout_;
  World world_;
  TrafficMeter meter_;
  FleetChecker checker_;
  std::vector<std::unique_ptr<Agent>> agents_;  // null while stopped
};

}  // namespace starling::sim
