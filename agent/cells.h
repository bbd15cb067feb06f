// Cells: runs a node::Cell in the agent, and serves the agent's lookups in other cells.
//
// It exists only with -cell; see docs/concepts/cells.md. Owned by the agent; control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/base/metric_sink.h"
#include "agent/config/config.h"
#include "agent/discovery/remote/directories.h"
#include "node/cell.h"

namespace starling::agent {

// A subscription to svc.NAME also covers the tags whose values name the service, such as role=NAME.
fleet::FleetOptions fleet_options(const Config& config, const Endpoint& advertise);

class Cells {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    node::Node& node;
    const EngineOptions& engine;  // read only by the constructor
    bool automatic = false;       // see fleet::FleetOptions
    node::IsOwn is_own;
    // Receives the changes of the remote members that match a subscription.
    std::function<void(const events::Member&, MemberStatus before)> on_subscribed;
  };
  // Create it before the event loop delivers the engine's first event.
  explicit Cells(Parts parts);

  CallbackList<const std::string&>& assigned() { return cell_.assigned; }
  MembersMirror& members() { return node_.view.members(); }
  fleet::Node& fleet_node() { return node_; }
  Directories& directories() { return directories_; }
  // Returns true if Parts::on_subscribed receives the changes of this member, or has just reported
  // its move here.
  bool reports(std::string_view name) const;

  // See Backend.
  std::unique_ptr<ChunkSource> remote_members(const MembersFilteredRequest& request);
  void list(Backend::CellsDone done);
  void collect(MetricSink& sink);

 private:
  void on_remote_change(const events::Member& event, MemberStatus before);

  const Parts parts_;
  node::Cell cell_;
  fleet::Node& node_ = cell_.fleet;
  Directories directories_{node_};
  std::set<NameHash> subscribed_;  // on a directory, the members of other cells that match
  CallbackHandle remote_changes_;
};

}  // namespace starling::agent
