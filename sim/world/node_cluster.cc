#include "sim/world/node_cluster.h"

namespace starling::sim {
namespace {

WorldOptions for_machines(WorldOptions options) {
  options.nodes = 2 * NodeCluster::size;
  options.checked = false;
  return options;
}

}  // namespace

NodeCluster::NodeCluster(WorldOptions options) : world(for_machines(std::move(options))) {
  for (std::size_t machine = 0; machine < size; ++machine) disks.emplace_back(world);
}

NodeHost& NodeCluster::start(std::size_t machine, NodeSetup setup) {
  nodes[machine].reset();
  setup.backbone = node_id(size + machine);
  return nodes[machine].emplace(world, node_id(machine), std::move(setup));
}

void NodeCluster::cut_power(std::size_t machine) {
  // The links go down first, so that the process cannot close its streams.
  for (const std::size_t each : {machine, size + machine}) world.stop(node_id(each), true);
  nodes[machine].reset();
  disks[machine].lose_power(power_);
}

void NodeCluster::begin_exit(std::size_t machine, Exit how, node::Done done) {
  node::Node& node = nodes[machine]->node;
  const auto stopped = [this, &node, machine, done](const Error& error) {
    node.close();
    exit_when_saved(machine, world.now() + node::SavedFile::write_timeout,
                    std::bind_front(done, error));
  };
  const Duration drain_max = node.options().broadcast_timeout;
  how == Exit::leave ? node.leave({std::chrono::milliseconds(250), drain_max}, stopped)
                     : node.stop(drain_max, stopped);
}

void NodeCluster::exit_when_saved(std::size_t machine, Instant until, std::function<void()> then) {
  world.at_instant(world.now() + std::chrono::microseconds(100), [=, this] {
    if (!disks[machine].idle() && world.now() < until) return exit_when_saved(machine, until, then);
    nodes[machine].reset();
    then();
  });
}

Error NodeCluster::exit(std::size_t machine, Exit how) {
  const auto result = std::make_shared<std::optional<Error>>();
  begin_exit(machine, how, [result](const Error& error) { *result = error; });
  within(std::chrono::minutes(1), [&] { return result->has_value(); });
  return result->value_or("the process has not exited within a minute");
}

void NodeCluster::isolate(std::size_t machine) {
  std::vector<std::uint8_t> sides(2 * size);
  sides[machine] = sides[size + machine] = 1;
  world.links().split(0, std::move(sides));
}

bool NodeCluster::all_ready() const {
  return std::ranges::all_of(nodes, [](const auto& each) { return !each || each->ready(); });
}

}  // namespace starling::sim
