// Node: the duties of an agent in a fleet of cells; see docs/concepts/cells.md. Sans-I/O; control
// thread only.
#pragma once

#include "node/fleet/event_routes.h"
#include "node/fleet/events.h"
#include "node/fleet/fleet_vote.h"
#include "node/fleet/missed_leaves.h"
#include "node/fleet/name_conflicts.h"
#include "node/fleet/placement.h"
#include "node/fleet/requests.h"
#include "node/fleet/table_check.h"
#include "node/fleet/view.h"
#include "node/fleet/voter_sample.h"

namespace starling::fleet {

class Node final : member::FleetLink {
 public:
  // Create the node before the first poll of `cell`, whose engine needs the labels_of() `options`.
  // `engine` has that engine's options. `cell` must outlive it, and must not be polled afterwards.
  Node(member::Member& cell, const EngineOptions& engine, const FleetOptions& options)
      : topology(cell, engine, options), channels(cell, ~options.seed, engine.delay_ceiling()) {
    cell.context().fleet = this;
    channels.serves_cell = [this](NameHash name) {
      return name == hash_name(topology.options().cell);
    };
    channels.relays = [this] {
      std::vector<Endpoint> relays = roster.directories();
      for (const Contact& contact : topology.current_contacts()) relays.push_back(contact.gossip);
      std::erase(relays, topology.options().advertise);
      return relays;
    };
  }
  ~Node() override { channels.context().fleet = nullptr; }

  Topology topology;
  Channels channels;
  RollCalls roll_calls{topology};
  Roster roster{topology, channels, roll_calls};
  CellMajority majority{topology, channels, roll_calls};
  View view{topology, channels, roster, roll_calls, majority};
  EventRoutes routes{topology, roll_calls};
  Events events{topology};
  CellList cells{topology, channels, roster, view};
  Requests requests{topology, channels, cells, roll_calls, roster};
  RequestServer request_server{topology, channels, majority, view};
  FleetVote vote{topology, channels, roster, roll_calls, view};

 private:
  bool submit(const commands::UserEvent& event,
              const std::shared_ptr<member::EventSender>& sender) override {
    return events.submit(event, sender);
  }
  void on_event(const events::User& event) override { events.on_event(event); }
  std::string cell_label() override { return labels_of(topology.options()).cell; }
  std::optional<Endpoint> address_of(std::string_view name) override {
    return roster.address_of(name);
  }
  bool is_cell_only(std::string_view name) override {
    const auto row = topology.cell().mirror().find(name);
    return row && !topology.can_bridge(*row);
  }
  bool has_remote_peers() override {
    return topology.backbone() != nullptr && topology.backbone()->mirror().living() > 1;
  }
  std::optional<std::vector<Endpoint>> remote_peers() override { return topology.backbone_peers(); }
  member::Handover without_remote_ack() override {
    if (topology.unlisted_bridge()) return member::Handover::unacked;
    return topology.backbone() != nullptr ? topology.backbone()->without_ack()
                                          : member::Handover::no_peer;
  }
  // The bridges of other cells repair the events of a cell's only member.
  member::Handover in_fleet(member::Handover cell) override {
    using enum member::Handover;
    member::Member* const engine = topology.backbone();
    if (engine == nullptr || cell == acked || cell >= unacked ||
        (!topology.knows_other_cells() && !engine->has_unlisted_peers()))
      return cell;
    const member::Handover peers = engine->without_ack();
    if (peers != unacked) return std::max(cell, peers);
    // The engine has awaited the live bridges of other cells. A member of this cell proves nothing,
    // because the backbone can learn of its exit later than the cell.
    if (topology.lists_other_cell(MemberStatus::alive)) return acked;
    return topology.lists_other_cell(MemberStatus::failed) ? peers_failed : cell;
  }
  bool has_lost_other_cells() override {
    return topology.lists_other_cell(MemberStatus::failed) &&
           !topology.lists_other_cell(MemberStatus::alive);
  }
  bool bypass_bridges() override { return routes.bypass_bridges(); }
  std::optional<Endpoint> random_remote_peer() override {
    if (++peers_chosen_ % 2 == 0 && topology.cell().mirror().living() > 1) return std::nullopt;
    const std::optional<Contact> contact = topology.random_contact();
    return contact ? std::optional(contact->gossip) : std::nullopt;
  }
  std::optional<Endpoint> random_contact() override { return topology.random_remote_agent(); }
  bool overrules(const events::Member& event) override { return roster.overrules(event); }
  bool elects_on_backbone() override { return topology.options().sequencer; }

  PlacementServer placement_{topology, channels, cells, roster, roll_calls};
  NameConflicts name_conflicts_{topology, channels};
  MissedLeaves missed_leaves_{topology, channels, roster, roll_calls, view};
  TableCheck table_check_{topology, channels, roll_calls, roster};
  VoterSample voter_sample_{topology};
  unsigned peers_chosen_ = 0;  // alternates between the backbone and the cell
};

}  // namespace starling::fleet
