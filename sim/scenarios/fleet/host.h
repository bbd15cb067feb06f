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

class FleetHost final : fleet::BackboneHost {
 public:
  struct Nodes {
    NodeId cell, backbone;
  };
  // `world` must outlive the host. `engine.meta` must contain fleet::cell_tag.
  FleetHost(World& world, Nodes nodes, const EngineOptions& engine,
            const fleet::FleetOptions& options)
      : world_(world),
        nodes_(nodes),
        cell_(world, nodes.cell, in_cell(engine, options)),
        node_(cell_.member(), *this, options) {}

  MemberHost& cell() { return cell_; }
  fleet::Node& node() { return node_; }

 private:
  static EngineOptions in_cell(EngineOptions engine, const fleet::FleetOptions& options) {
    const fleet::Labels labels = fleet::labels_of("", options);
    engine.label = labels.cell;
    engine.fleet_label = labels.fleet;
    return engine;
  }
  member::Member* start_backbone(const member::Tags& tags, const Keyring& keyring) override {
    EngineOptions engine = world_.engine_options(nodes_.backbone);
    engine.name = cell_.member().name();
    engine.keyring = keyring;
    engine.label = fleet::labels_of("", {}).backbone;
    engine.meta = *member::metadata_of(tags, engine.versions.delegate_current);
    engine.clock_incarnation = incarnation_at(simulated_wall_us(nullptr, world_.now()));
    backbone_ = std::make_unique<MemberHost>(world_, nodes_.backbone, engine);
    return &backbone_->member();
  }
  void stop_backbone() override { backbone_.reset(); }

  World& world_;
  const Nodes nodes_;
  MemberHost cell_;
  std::unique_ptr<MemberHost> backbone_;
  fleet::Node node_;
};

}  // namespace starling::sim
