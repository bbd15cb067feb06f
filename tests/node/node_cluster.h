// The shipped Node, with its KV store and optionally its cell, in virtual time.
#pragma once

#include <gtest/gtest.h>

#include "node/cell.h"
#include "node/store.h"
#include "sim/scenarios/fleet/host.h"

namespace starling::node {

using namespace std::chrono_literals;

// Whole files in memory. A write takes 10 ms, unless the disk is frozen.
struct MemoryDisk final : Storage {
  const std::string& path(StateFile file) const override { return paths[std::to_underlying(file)]; }
  void submit(StateFile file, FileOp op, std::string bytes, Done done) override {
    timers->after(10ms, [=, this] {
      if (frozen) return submit(file, op, bytes, done);
      if (!full) files[file] = bytes;
      done(full ? "no space" : "");
    });
  }

  std::array<std::string, state_file_count> paths{"", "keyring", "tags", "kv"};
  std::map<StateFile, std::string> files;
  member::Timers* timers = nullptr;
  bool frozen = false, full = false;
};

struct NodeSetup {
  Options options = {.retry_join = {"n000"}};
  Recovered earlier = {};
  bool discovers = false;
  std::optional<fleet::FleetOptions> cell = {};
};

struct NodeProcess : sim::MemberHost {
  NodeProcess(sim::World& world, sim::FleetHost::Nodes ids, const EngineOptions& engine,
              MemoryDisk& disk, NodeSetup setup)
      : MemberHost(world, ids.cell, engine),
        options(std::move(setup.options)),
        node({.member = member(),
              .options = options,
              .advertise = engine.advertise,
              .storage = (disk.timers = &member().context().timers, &disk),
              .earlier = std::move(setup.earlier),
              .discovers = setup.discovers,
              .seed = engine.seed}),
        cell(!setup.cell ? nullptr
                         : std::make_unique<Cell>(
                               node, engine, *setup.cell,
                               [own = engine.advertise](const Endpoint& at) { return at == own; })),
        store(node, {},
              disk.files.contains(StateFile::kv)
                  ? std::optional(*kv::MapFile::read(disk.files[StateFile::kv]))
                  : std::nullopt,
              engine.seed) {
    second_node = ids.backbone;
    node.start();
  }
  bool ready() const { return node.status().not_ready.empty(); }
  std::size_t keys() const { return store.replica().map().keys(); }

  const Options options;
  Node node;
  const std::unique_ptr<Cell> cell;
  Store store;
};

// start_all() runs the first three nodes.
struct NodeCluster {
  static constexpr std::uint16_t size = 6;
  explicit NodeCluster(std::uint64_t seed = 1, std::uint32_t shards = 1)
      : rng(seed), world(world_options(shards)) {}

  NodeProcess& start(std::uint16_t number, NodeSetup setup = {}) {
    nodes[number].reset();
    const sim::NodeId id{number};
    EngineOptions engine = world.engine_options(id);
    engine.seed = rng.next();
    engine.clock_incarnation = incarnation_at(
        1'800'000'000'000'000 + static_cast<std::uint64_t>(world.now().time_since_epoch() / 1us));
    engine.capacity.members_max = std::min<std::uint32_t>(
        engine.capacity.members_max, static_cast<std::uint32_t>(setup.options.members_max));
    if (setup.cell) {
      setup.cell->advertise = engine.advertise;
      setup.cell->seed = rng.next();
      setup.cell->zone = setup.options.zone;
      setup.options.tags[fleet::cell_tag] = setup.cell->cell;
      engine = sim::FleetHost::in_cell(engine, *setup.cell);
    }
    engine.meta = with_option_tags(setup.options.tags, setup.options)->meta;
    return nodes[number].emplace(world, sim::FleetHost::Nodes{id, sim::node_id(size + number)},
                                 engine, disks[number], std::move(setup));
  }
  bool start_all() {
    for (std::uint16_t number = 0; number < 3; ++number) start(number);
    return all_ready();
  }
  bool all_ready() {
    return within(1min, [&] {
      return std::ranges::all_of(nodes, [](const auto& each) { return !each || each->ready(); });
    });
  }
  bool within(Duration time, const std::function<bool()>& done) {
    return world.run_until(world.now() + time, done);
  }
  void run_for(Duration time) { world.run_until(world.now() + time); }
  // Drops the node's traffic until Links::heal_all().
  void isolate(std::uint16_t number) {
    std::vector<std::uint8_t> sides(2 * size);
    sides[number] = sides[size + number] = 1;
    world.links().split(0, std::move(sides));
  }
  // Calls `meanwhile` every few milliseconds until the node has left and stopped, and then ends it.
  Error leave(
      std::uint16_t number, const std::function<void()>& meanwhile = [] {}) {
    Error result = "no result";
    Node& node = nodes[number]->node;
    meanwhile();
    node.leave({250ms, 5s}, [&](const Error& error) { result = error; });
    for (int step = 0; step < 10'000 && node.status().phase != Phase::stopped; ++step) {
      meanwhile();
      run_for(3ms);
    }
    nodes[number].reset();
    return result;
  }

  Rng rng;
  sim::World world;
  std::array<MemoryDisk, size> disks;
  std::array<std::optional<NodeProcess>, size> nodes;

 private:
  static sim::WorldOptions world_options(std::uint32_t shards) {
    sim::WorldOptions options{
        .nodes = 2 * size, .swim = SwimOptions::of(Profile::lan), .checked = false};
    options.shards = shards;
    return options;
  }
};

}  // namespace starling::node
