// Cells: runs fleet::Node in the agent, and directs each join to the agent's own cell.
//
// It exists only with -cell; see docs/concepts/cells.md. Owned by the agent; control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/config/config.h"
#include "agent/discovery/remote/directories.h"
#include "agent/host/engine_runner.h"
#include "node/node.h"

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

class Cells final : private node::Fleet {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    Log& log;
    EngineRunner& engine;
    fleet::BackboneHost& backbone;
    node::Node& node;
    Endpoint bind, advertise;
    // Receives the changes of the remote members that match a subscription.
    std::function<void(const events::Member&, MemberStatus before)> on_subscribed;
  };
  // Create it before the event loop delivers the engine's first event.
  explicit Cells(Parts parts);

  MembersMirror& members() { return node_.view.members(); }
  Directories& directories() { return directories_; }

  // See Backend.
  std::unique_ptr<ChunkSource> remote_members(const MembersFilteredRequest& request);
  void list(Backend::CellsDone done);
  void add_stats(Tags& numbers);

 private:
  bool is_expected() const override { return expects_fleet_; }
  bool is_joined() override;
  node::ViewStatus view() override;
  bool removes_locally(std::string_view name) override;
  void force_leave(const std::string& name, bool prune, node::Done done) override {
    node_.requests.force_leave(name, prune, std::move(done));
  }
  QueryTicket send_query(const QueryParams& params, QueryCallbacks callbacks,
                         node::Done asked) override {
    return node_.requests.send_query(params, std::move(callbacks), std::move(asked));
  }
  void forget_query(QueryTicket ticket) override { node_.requests.forget(ticket); }
  void request_keys(std::optional<KeyChange> change, const std::string& argument,
                    KeyManager::Done done) override {
    node_.requests.request_keys({change ? std::string(to_text(*change)) : "", argument},
                                std::move(done));
  }

  void save_contacts();
  void redirect(JoinTarget target, const Lookup& lookup);
  void on_placement(const fleet::Placement& placement, const Endpoint& seed);
  void on_remote_change(const events::Member& event, MemberStatus before);

  const Parts parts_;
  fleet::Node node_;
  Directories directories_{node_};
  std::list<std::unique_ptr<fleet::Call>> placements_;
  CallbackHandle remote_changes_;
  member::Timer save_contacts_{node_.channels.context(), [this] { save_contacts(); }};
  std::size_t cells_saved_ = 0;
  Instant contacts_saved_at_{};
  bool expects_fleet_ = false, joined_fleet_ = false;
};

}  // namespace starling::agent
