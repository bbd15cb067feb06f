// NodeHost runs the shipped node::Node in one simulated process, as an agent or the library does.
//
// The engine has the product's options, except for the world's capacities, shards and key. A Serf
// peer is a node without starling's extensions. The process starts with the object and crashes at
// its destruction. Single-threaded.
#pragma once

#include "node/cell.h"
#include "node/ordered_events.h"
#include "node/store.h"
#include "sim/world/disk.h"
#include "sim/world/member_host.h"

namespace starling::sim {

struct NodeSetup {
  node::Options options = {};  // without a node_name, name_of() the node
  // The role in a fleet. The host sets its label, zone, address and seed.
  std::optional<fleet::FleetOptions> cell = {};
  NodeId backbone = {};  // the node that runs the second engine in a fleet
  Disk* disk = nullptr;  // the data directory, which must outlive the host; null: none
  bool kv = true;
  bool discovers = false;     // see node::Node::Parts
  bool world_engine = false;  // takes all engine options from World::engine_options()
  std::function<void(const kv::MapEntry&)> on_kv_change = {};
  std::optional<node::OrderedEvents::Sequencer> ordering = {};  // enables ordered events
  node::OrderedEvents::Deliver on_ordered = {};
  std::string policy = {};  // of signed commands
};

class NodeHost final : public MemberHost {
 public:
  // `world` must outlive the host. Aborts on invalid options or files, which are bugs of the
  // caller.
  NodeHost(World& world, NodeId id, NodeSetup setup)
      : NodeHost(world, id, prepare(world, id, std::move(setup))) {}
  ~NodeHost() override;

  bool ready() const { return node.status().not_ready.empty(); }
  ProcessId process() const { return world_.process(node_); }
  // Returns the members that clients can list, which may include other cells.
  const member::MembersMirror& members() const {
    return cell ? cell->fleet.view.members() : mirror;
  }
  // Require NodeSetup::ordering.
  order::Ordering& ordering() { return ordered->service().ordering(); }
  order::Now order_time() const { return ordered->service().now(); }

  void on_event(const Event& event) override;
  void on_query(member::SeenQuery query) override;
  std::vector<std::string> hosted() override { return world_.hosted_members().names_at(node_); }
  bool hosts(std::string_view name) override;

  const node::Options options;
  node::Node node;
  std::unique_ptr<node::Cell> cell;    // null in a flat cluster
  std::unique_ptr<node::Store> store;  // null without NodeSetup::kv
  std::unique_ptr<node::OrderedEvents> ordered;

 private:
  // The setup, and what a host derives from it and from the files before the engine exists.
  struct Start : NodeSetup {
    EngineOptions engine = {};
    node::Recovered earlier = {};
    node::RuntimeTags saved_tags = {};
    member::Tags tags = {};
    std::optional<kv::MapFile> saved_kv = {};
  };
  static Start prepare(World& world, NodeId id, NodeSetup setup);
  static void read_files(Start& start, std::uint64_t wall_us);
  NodeHost(World& world, NodeId id, Start start);

  Disk* const disk_;
};

}  // namespace starling::sim
