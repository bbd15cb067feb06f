// Cells: runs fleet::Node in the agent, and directs each join to the agent's own cell.
//
// It exists only with -cell; see docs/concepts/cells.md. Owned by the agent; control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/config/config.h"
#include "agent/discovery/remote/directories.h"
#include "agent/host/engine_runner.h"
#include "agent/host/snapshot/snapshot.h"
#include "agent/status/view_status.h"

namespace starling::agent {

// A subscription to svc.NAME also covers the tags whose values name the service, such as role=NAME.
fleet::FleetOptions fleet_options(const Config& config, const Endpoint& advertise);

struct OwnAddresses {
  Endpoint bind, advertise;
};
// Returns true if `endpoints` contained an address of this agent.
bool remove_own_addresses(std::vector<Endpoint>& endpoints, const OwnAddresses& own);
// Adds the likely causes to the error of a fleet::request_placement() that no seed has accepted.
std::string placement_error(const fleet::Call& call, const std::string& error);

class Cells {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    Log& log;
    EngineRunner& engine;
    fleet::BackboneHost& backbone;
    Snapshot* snapshot;  // nullptr if not configured
    Endpoint bind, advertise;
    // Receives the changes of the remote members that match a subscription.
    std::function<void(const events::Member&, MemberStatus before)> on_subscribed;
  };
  // Create it before the event loop delivers the engine's first event.
  explicit Cells(Parts parts);

  MembersMirror& members() { return node_.view.members(); }
  fleet::Requests& requests() { return node_.requests; }
  Directories& directories() { return directories_; }

  // See Backend.
  std::unique_ptr<ChunkSource> remote_members(const MembersFilteredRequest& request);
  void list(Backend::CellsDone done);
  // Returns whether a forced leave of `name` concerns only this cell.
  bool removes_locally(std::string_view name);
  // Returns the state of the remote members that the agent stores.
  ViewStatus view();
  // Returns true if a seed or the snapshot has named another cell.
  bool expects_fleet() const { return expects_fleet_; }
  // Returns true from the first call at which the agent has its cell's table and reaches a peer on
  // the backbone.
  bool joined_fleet();
  void add_stats(Tags& numbers);

 private:
  void save_contacts();
  void redirect(JoinTarget target, const Lookup& lookup);
  void on_placement(const fleet::Placement& placement, const Endpoint& seed);
  void on_remote_change(const events::Member& event, MemberStatus before);

  const Parts parts_;
  fleet::Node node_;
  Directories directories_{node_};
  std::list<std::unique_ptr<fleet::Call>> placements_;
  CallbackHandle remote_changes_;
  fleet::Timer save_contacts_{node_.channels.context(), [this] { save_contacts(); }};
  std::size_t cells_saved_ = 0;
  Instant contacts_saved_at_{};
  bool expects_fleet_ = false, joined_fleet_ = false;
};

}  // namespace starling::agent
