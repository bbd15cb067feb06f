// NodeCluster: a few machines that run NodeHost, and the commands of their operator.
//
// Each machine has a disk, and a second node of the world for its backbone. Single-threaded.
#pragma once

#include "sim/world/node_host.h"

namespace starling::sim {

class NodeCluster {
 public:
  static constexpr std::size_t size = 8;
  // Overrides the number of nodes in `options`, and turns the engine's checkers off.
  explicit NodeCluster(WorldOptions options = {});

  // Starts the machine's process, after crashing a running one. Sets NodeSetup::backbone.
  NodeHost& start(std::size_t machine, NodeSetup setup);
  void cut_power(std::size_t machine);
  // Begins a graceful leave or stop with an agent's time limits. Afterwards, the process saves its
  // state, exits, and calls `done`.
  enum class Exit : std::uint8_t { leave, stop };
  void begin_exit(std::size_t machine, Exit how, node::Done done);
  // Like begin_exit(), but runs the world until the process has exited.
  Error exit(std::size_t machine, Exit how = Exit::leave);
  // Drops the traffic of the machine with all others, until Links::heal_all().
  void isolate(std::size_t machine);

  // Runs the world until `done` is true, and returns false if `time` passes first.
  bool within(Duration time, const std::function<bool()>& done) {
    return world.run_until(world.now() + time, done);
  }
  void run_for(Duration time) { world.run_until(world.now() + time); }
  bool all_ready() const;

  World world;
  std::deque<Disk> disks;
  std::array<std::optional<NodeHost>, size> nodes;  // empty while no process runs

 private:
  void exit_when_saved(std::size_t machine, Instant until, std::function<void()> then);

  Random power_{world.options().seed};
};

}  // namespace starling::sim
