// Cell: makes a Node a member of a fleet of cells; see docs/concepts/cells.md.
//
// It runs the fleet's protocols, directs each join to the node's own cell, and saves contacts in
// other cells. With fleet::unassigned_cell, a join first asks the seeds for a cell. A member that
// is never a bridge moves to another such cell when its own has none. Node does not
// refer to it, so a static link can omit it. Sans-I/O; control thread only.
#pragma once

#include "node/fleet/incident_exchange.h"
#include "node/fleet/node.h"
#include "node/node.h"
#include "node/saved_departures.h"

namespace starling::node {

// Returns true for an address at which this node listens, or that it advertises.
using IsOwn = std::function<bool(const Endpoint&)>;

// Returns why the options of a node with Options::cell are invalid, if they are.
std::optional<std::string> cell_options_error(const Options& options);
// Converts valid options. The host adds the address, the seed, the roles and `automatic`.
fleet::FleetOptions fleet_options_of(const Options& options);

// Returns the cell for `-cell auto` that needs no seed: that of the previous run if it is in the
// same zone, or without join targets the zone's first. Otherwise returns fleet::unassigned_cell.
std::string cell_without_seeds(const Options& options, const Recovered& earlier);

class Cell final : private Fleet {
 public:
  // Create it before Node::start(), and observe the rules of fleet::Node. `node` must outlive it.
  Cell(Node& node, const EngineOptions& engine, const fleet::FleetOptions& options, IsOwn is_own);

  fleet::Node fleet;
  member::CallbackList<const std::string&> assigned;  // reports each cell that a seed has chosen

 private:
  bool is_expected() const override { return expects_fleet_; }
  bool is_new_cell() const override { return new_cell_; }
  bool is_joined() override;
  bool rules_out(std::vector<Endpoint> peers) override;
  bool lacks_subscribed_members() const override {
    return !fleet.topology.options().directory && fleet.view.loading();
  }
  ViewStatus view() override;
  bool force_leave(const std::string& name, bool prune, const Done& done) override;
  member::QueryTicket send_query(const member::QueryParams& params, Scope scope,
                                 member::QueryCallbacks callbacks, Done asked) override {
    return fleet.requests.send_query(params, std::move(callbacks), std::move(asked),
                                     scope == Scope::cell);
  }
  void fetch_incidents(ReportDone done) override { incidents_.fetch(std::move(done)); }
  void forget_query(member::QueryTicket ticket) override { fleet.requests.forget(ticket); }
  void request_keys(std::optional<member::KeyChange> change, const std::string& argument,
                    member::KeyManager::Done done) override {
    fleet.requests.request_keys({change ? std::string(to_text(*change)) : "", argument},
                                std::move(done));
  }
  bool announce_leave(bool is_due) override { return notify_directories(leave_, is_due); }
  bool finish_leave() override;
  bool notify_directories(std::optional<fleet::LeaveAnnouncement>& notice, bool is_due);
  bool is_collecting() const override { return fleet.request_server.is_collecting(); }
  void shut_down() override { fleet.channels.shut_down(); }

  // Receives the answer of a placement request, and whether a seed has responded.
  using Placed = std::function<void(const std::expected<fleet::Placement, std::string>&,
                                    const std::optional<Endpoint>& seed)>;
  void request_placement(const std::vector<Endpoint>& seeds, fleet::BridgeNeed need, Placed done);
  void collect_seeds(const member::Lookup& first, std::vector<Endpoint> seeds);
  struct Seeds {
    std::vector<Endpoint> all;
    std::size_t pending = 1;  // lookups
    bool asked = false;
  };
  void request_cell(const std::shared_ptr<Seeds>& seeds);
  void take_free_cell(std::vector<Endpoint> seeds);  // sorted, and with this agent
  void enter_cell(const std::string& cell, const Done& done);
  void enter_first_cell(const std::string& cell);
  bool is_stranded() const;
  void seek_bridge();
  void join_bridge(std::vector<Endpoint> bridges);
  void seek_bridge_later(const Error& error);  // logs the error, if any
  void move_to(const std::string& cell);
  // Reaps these members, the live ones after a leave event, and tells no peer.
  void end_peers(const std::function<bool(const member::MemberView&)>& ends);
  void resume_joins(const Error& error);
  void save_contacts();
  void redirect(member::JoinTarget target, const member::Lookup& lookup);
  void add_seeds(const std::vector<Endpoint>& seeds, const std::string& target);
  void on_placement(const fleet::Placement& placement, const Endpoint& seed);

  Node& node_;
  member::Context& context_ = node_.member().context();
  const IsOwn is_own_;
  fleet::IncidentExchange incidents_{fleet.topology,      fleet.channels, fleet.roster,
                                     fleet.roll_calls,    fleet.vote,     fleet.view,
                                     node_.incident_list, node_.locator};
  std::optional<SavedDepartures> departures_;  // on a directory with a snapshot
  std::list<std::unique_ptr<fleet::Call>> placements_;
  std::optional<fleet::LeaveAnnouncement> leave_, repeated_leave_;
  std::list<fleet::RollCall> seed_roll_calls_;
  std::optional<fleet::RollCall> saved_peers_call_;  // it remains once they have ignored it
  std::vector<std::pair<member::JoinTarget, member::Lookup>> awaiting_cell_;
  member::CallbackHandle roles_, bridges_, bridge_tags_, contact_leaves_;
  member::Timer seek_bridge_{context_, [this] { seek_bridge(); }};
  std::optional<std::uint32_t> bridge_requests_;  // since the member is stranded; see seek_bridge()
  member::Timer save_contacts_{context_, [this] { save_contacts(); }};
  std::set<Endpoint> dialing_;  // see join_bridge()
  std::vector<Endpoint> saved_contacts_;
  std::size_t cells_saved_ = 0;
  Instant contacts_saved_at_{};
  bool expects_fleet_ = false, joined_fleet_ = false, new_cell_ = false;
};

}  // namespace starling::node
