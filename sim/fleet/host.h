// FleetHost runs one agent of a fleet: its cell's member, fleet::Node and, on a second simulated
// node, its backbone member. The agent crashes at the object's destruction. Single-threaded.
#pragma once

#include "fleet/node.h"
#include "member/mirror/tag_text.h"
#include "sim/member_host.h"

namespace starling::sim {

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
        cell_(world, nodes.cell, in_cell(engine, options.cell)),
        node_(cell_.member(), *this, options) {}

  MemberHost& cell() { return cell_; }
  fleet::Node& node() { return node_; }

 private:
  static EngineOptions in_cell(EngineOptions engine, const std::string& cell) {
    engine.label = cell;
    engine.fleet_label = ".f";
    return engine;
  }
  member::Member& start_backbone(member::Tags tags) override {
    tags["detect"] = "1s";
    EngineOptions engine = world_.engine_options(nodes_.backbone);
    engine.name = cell_.member().name();
    engine.label = ".b";
    engine.meta = *member::metadata_of(tags, engine.versions.delegate_current);
    engine.clock_incarnation = incarnation_at(simulated_wall_us(nullptr, world_.now()));
    backbone_ = std::make_unique<MemberHost>(world_, nodes_.backbone, engine);
    return backbone_->member();
  }
  void stop_backbone() override { backbone_.reset(); }

  World& world_;
  const Nodes nodes_;
  MemberHost cell_;
  std::unique_ptr<MemberHost> backbone_;
  fleet::Node node_;
};

}  // namespace starling::sim
