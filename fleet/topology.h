// Topology: decides whether an agent is a bridge, runs its backbone member, and finds the backbone.
//
// The bridges of a cell are the three live members with the lowest name hashes among those that
// carry the cell's tag. Every member computes them from its own table, so there is no election. An
// ordinary agent keeps a few backbone contacts, in case it becomes a bridge. Control thread only.
#pragma once

#include <map>

#include "core/base/rng.h"
#include "fleet/messages.h"
#include "fleet/timer.h"
#include "member/member.h"

namespace starling::fleet {

struct FleetOptions {
  std::string cell, zone;
  Endpoint advertise;                      // the agent's gossip address in its cell
  bool directory = false;                  // list the members of all cells
  std::vector<std::string> subscriptions;  // list the remote members with one of these tag keys
  std::uint32_t rows_max = 1u << 21;       // members of other cells are refused beyond this
  std::uint64_t seed = 0;                  // must differ at each start
};

// Runs the second engine of a bridge or directory. Topology calls it from a timer of the cell.
class BackboneHost {
 public:
  virtual ~BackboneHost() = default;
  // Starts a member with the agent's name and at least `tags`. It is valid until stop_backbone().
  virtual member::Member& start_backbone(member::Tags tags) = 0;
  virtual void stop_backbone() = 0;
};

class Topology {
 public:
  static constexpr unsigned bridges_per_cell = 3;
  // A new agent first waits for its cell's table, in which it is unlikely to be a bridge.
  static constexpr Duration start_delay = std::chrono::seconds(2);
  // A former bridge stays on the backbone for this long, while its successor joins.
  static constexpr Duration handover_time = std::chrono::seconds(10);

  // `cell` and `host` must outlive the topology. The cell's member must carry cell_tag.
  Topology(member::Member& cell, BackboneHost& host, FleetOptions options);
  ~Topology();

  // Adds the gossip address of any agent of the fleet.
  void add_seed(const Endpoint& seed);

  const FleetOptions& options() const { return options_; }
  member::Member& cell() { return cell_; }
  member::Member* backbone() { return backbone_; }  // null unless it runs
  // Returns the agent's position among the bridges of its cell, if it is one.
  std::optional<unsigned> bridge_rank() const;
  // Returns up to three directories, those of the agent's zone first.
  std::vector<Contact> directories();
  // Returns a few members of the backbone. On an ordinary agent, some may have failed since.
  std::vector<Contact> current_contacts();

  // Reports a new backbone member before its first poll, and null before its destruction.
  member::CallbackList<member::Member*> backbone_changes;
  // Reports each successful join of the backbone, with the peer.
  member::CallbackList<const Contact&> backbone_joins;

 private:
  Instant now() const { return cell_.context().host.now(); }
  void on_cell_member(std::string_view name);
  void on_backbone_member(std::string_view name);
  void tick();
  void update_role();
  void start_backbone();
  void stop_backbone();
  void repair_backbone();
  void request_contacts(const Endpoint& to);
  void on_contacts(std::vector<Contact> contacts);
  std::optional<member::MemberView> random_backbone_row();

  member::Member& cell_;
  BackboneHost& host_;
  const FleetOptions options_;
  const Instant started_;
  Rng rng_;
  Timer tick_, update_role_;
  member::CallbackHandle cell_rows_, backbone_rows_;

  std::map<NameHash, Endpoint> bridges_;
  std::vector<Endpoint> seeds_;
  std::vector<Contact> contacts_;  // the latest response; its sender's backbone member is first
  Instant next_request_{};

  member::Member* backbone_ = nullptr;
  std::map<std::string, std::pair<bool, Contact>, std::less<>> directories_;  // true: in this zone
  Instant needed_at_{};        // when the agent last had a role on the backbone
  bool synchronized_ = false;  // it has joined a peer other than the bridges of its cell
  bool joining_ = false, leaving_ = false, left_ = false;
};

}  // namespace starling::fleet
