// FleetLink: the interface through which the services of a member in a cell reach other cells.
//
// fleet::Node implements it. A member of a flat cluster has none. Control thread only.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "node/member/commands/event_sender.h"

namespace starling::member {

enum class Handover : std::uint8_t;

class FleetLink {
 public:
  virtual ~FleetLink() = default;
  // Like EventQueue::submit(), but the members of all cells receive the event.
  virtual bool submit(const commands::UserEvent& event,
                      const std::shared_ptr<EventSender>& sender) = 0;
  // Observes each user event that the engine delivers.
  virtual void on_event(const events::User& event) = 0;
  virtual std::string cell_label() = 0;
  // Returns the gossip address of a sequencer in another cell.
  virtual std::optional<Endpoint> address_of(std::string_view name) = 0;
  // Returns true if `name` is a member of this cell whose events and requests stay in it.
  virtual bool is_cell_only(std::string_view name) = 0;
  // Returns true on a member of a backbone that has other live members.
  virtual bool has_remote_peers() = 0;
  // Returns the gossip addresses of those members, or nullopt if this member has yet to join the
  // backbone. Scans the backbone.
  virtual std::optional<std::vector<Endpoint>> remote_peers() = 0;
  // Returns Member::without_ack() of the backbone, or no_peer. Scans the backbone.
  virtual Handover without_remote_ack() = 0;
  // Returns the fleet's result of a wait for acks that has just ended with `cell` in this cell.
  virtual Handover in_fleet(Handover cell) = 0;
  // Returns true if the backbone lists failed members of other cells, and no live one.
  virtual bool has_lost_other_cells() = 0;
  // Called during a leave, while no staying peer can take the member's fleet logs or KV store. A
  // member that is not on the backbone then offers them to its contacts in other cells. Returns
  // true if one of these may stay.
  virtual bool bypass_bridges() = 0;
  // Returns a random agent of another cell, for a member that lists none on the backbone. It may
  // have failed. Such an agent can take custody while all bridges of the member's cell are down,
  // and has the KV entries that they refuse.
  virtual std::optional<Endpoint> random_contact() = 0;
  // Returns a random member of the backbone, or nullopt if the caller should use its own cell.
  virtual std::optional<Endpoint> random_remote_peer() = 0;
  // Returns true if the cell's event is the departure of a sequencer whose fate the fleet reports,
  // because it may have moved to another cell.
  virtual bool overrules(const events::Member& event) = 0;
  // Returns true if the members of the backbone, and not those of the cell, count in elections.
  virtual bool elects_on_backbone() = 0;
};

}  // namespace starling::member
