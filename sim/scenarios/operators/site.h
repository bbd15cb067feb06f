// Site: the machines of one seed, their configuration, and what has really happened to them.
//
// The checkers take the preconditions of docs/guarantees.md from it. The site is settled if no
// fault is active, and every running node is ready and lists exactly the running members. It is
// calm if no fault has begun since it was last settled for `settling_time`; starts and exits are no
// faults. Single-threaded.
#pragma once

#include "sim/scenarios/operators/features.h"
#include "sim/world/node_host.h"

namespace starling::sim {

class Site final : private Client {
 public:
  static constexpr std::size_t machines_max = 14;
  static constexpr Duration settling_time = std::chrono::seconds(5);
  static constexpr Duration early_reaping_time = std::chrono::seconds(40);
  // In a settled site, an event, a write or a change of tags reaches all nodes within this time.
  static constexpr Duration spread_time_max = std::chrono::seconds(5);
  // The checkers look at the nodes this often.
  static constexpr Duration check_interval = std::chrono::milliseconds(100);
  static WorldOptions world_options(std::uint64_t seed, Features features);

  Site(World& world, Features features, Random random);

  World& world() const { return world_; }
  bool has(Feature feature) const { return features.has(feature); }
  // A zone is also a rack. With cells, each zone has its own.
  std::size_t zone_of(NodeId node) const { return index_of(world_.machine_of(node)) % zones; }
  bool is_seed(NodeId node) const { return index_of(node) < seeds; }
  bool same_cell(NodeId a, NodeId b) const {
    return !has(Feature::cells) || zone_of(a) == zone_of(b);
  }
  // In cells, the seeds are directories. While one runs, every third node subscribes to `svc.web`.
  bool subscribes(NodeId node) const;
  bool withdraws_service(NodeId node) const {
    return has(Feature::tags) && index_of(node) % 2 == 1;
  }
  // Returns true if the members of `observer` include `subject`, whatever its tags are.
  bool covers(NodeId observer, NodeId subject) const;
  bool lists_alive(NodeId observer, NodeId subject) const;
  // Returns a signer with the key of the policy, for a client at `node`.
  member::CommandSigner signer(NodeId node);
  static std::string signing_key() { return std::string(32, 's'); }

  // The latest process of a machine.
  struct Run {
    Instant started = Instant::max(), ready = Instant::max(), ended = Instant::max();
    Instant departed = Instant::max();  // the start of a graceful exit
    Exit exit{};
  };
  const Run& run(NodeId node) const { return runs_[index_of(node)]; }
  bool serves(NodeId node) const { return world_.running(node) && run(node).ready <= world_.now(); }
  // Returns true if the process stays, and was part of the site when that was last settled.
  bool is_established(NodeId node) const;

  // Calls nest. `side` has the nodes that the fault separates from the others.
  void begin_fault(Feature kind, const std::vector<NodeId>& side = {});
  // Returns true if the site is calm, or if two starling nodes of a cell have been on the same side
  // of every fault since then, with at least half of that cell.
  bool connected(NodeId one, NodeId other) const;
  // Returns true if most running nodes of the cell of `node` are outside `minority`.
  bool has_majority_of_cell(NodeId node) const;
  void end_fault() { --active_faults_; }
  bool has_active_fault() const { return active_faults_ > 0; }
  // Returns true if the site has been calm since `since`, apart from faults of the kinds `except`.
  bool calm(Instant since, Features except = {}) const;
  // Returns true if the site has been settled from `settling_time` before `since` until now.
  bool settled(Instant since) const { return settled_at_ <= since - settling_time; }
  // Calls `check` after spread_time_max, if the site is settled from now until then.
  void after_spread(std::function<void()> check);
  void unsettle() { settled_at_ = Instant::max(); }
  // Returns why the running nodes are not settled, if they are not.
  std::optional<Violation> disagreement() const;

  const Features features;
  std::size_t zones, machines, seeds;      // `machines` run at first
  member::CallbackList<NodeId> readiness;  // reports each process that becomes ready
  // Called just before and just after the start of a graceful exit.
  member::CallbackList<NodeId> departures;
  // The side of the latest partition of a settled site, if it is a minority, and its start.
  std::set<NodeId> minority;
  Instant minority_since{};
  std::function<Instant()> journal_faults_until = Instant::min;
  std::optional<NodeId> unseeded;  // starts without join targets, and has no clients
  std::set<NodeId> pruned;         // by a forced leave
  // When each virtual machine was last restored with its memory. To its observers, it has paused.
  std::map<NodeId, Instant> resumed_at;
  member::CallbackList<> checks;  // called once per check_interval

 private:
  void configure(NodeId node, NodeSetup& setup) override;
  void on_start(NodeId node, NodeHost&) override;
  void on_exit(NodeId node, Exit how) override;
  void await_readiness(ProcessId process);
  void check();

  Random random_;
  const Ed25519Key key_ = *Ed25519Key::from_secret(as_bytes(signing_key()));
  std::array<Run, machines_max> runs_;
  std::size_t active_faults_ = 0;
  std::map<Feature, Instant> calm_from_;    // for each kind of fault that has occurred
  std::vector<std::vector<NodeId>> sides_;  // of the faults since the site was last settled
  member::CallbackHandle departures_ =
      departures.add([this](NodeId node) { runs_[index_of(node)].departed = world_.now(); });
  Instant settled_at_ = Instant::max(), last_settled_{};
};

}  // namespace starling::sim
