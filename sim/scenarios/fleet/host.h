// FleetHost runs one agent of a fleet: its cell's member, fleet::Node and, on a second simulated
// node, its backbone member. The agent crashes at the object's destruction. Single-threaded.
#pragma once

#include "node/fleet/node.h"
#include "node/member/mirror/tag_text.h"
#include "node/member/services/outbox.h"
#include "sim/world/member_host.h"

namespace starling::sim {

// Broadcasts a user event from `cell` to all cells, as soon as the rate limit allows.
inline void send_fleet_event(member::Member& cell, std::string_view name,
                             std::string_view payload) {
  std::make_shared<member::Outbox>(cell.context(), nullptr)
      ->send({.name = name, .payload = as_bytes(payload)});
  cell.commands().flush();
}

class FleetHost {
 public:
  struct Nodes {
    NodeId cell, backbone;
  };
  // `world` must outlive the host. `engine.meta` must contain fleet::cell_tag.
  FleetHost(World& world, Nodes nodes, const EngineOptions& engine,
            const fleet::FleetOptions& options)
      : cell_(world, nodes.cell, in_cell(engine, options)),
        node_(cell_.member(), in_cell(engine, options), options) {
    cell_.second_node = nodes.backbone;
  }

  MemberHost& cell() { return cell_; }
  fleet::Node& node() { return node_; }

  // Returns `engine` with the labels of the cell.
  static EngineOptions in_cell(EngineOptions engine, const fleet::FleetOptions& options) {
    const fleet::Labels labels = fleet::labels_of(options);
    engine.label = labels.cell;
    engine.fleet_label = labels.fleet;
    return engine;
  }

 private:
  MemberHost cell_;
  fleet::Node node_;
};

}  // namespace starling::sim
