// A simulated cluster on which a scenario of the matrix runs, and the measurements taken on it.
//
// Scenarios refer to nodes by rank, from 0 to size() - 1. The seed assigns the ranks, so a range of
// ranks is a random sample of the nodes, at random positions in the ring. The node of rank 0 hosts
// the hosted members, if there are any. Single-threaded.
#pragma once

#include "sim/scenarios/matrix/options.h"
#include "sim/scenarios/matrix/traffic.h"
#include "sim/world/world.h"

namespace starling::sim::matrix {

using Rank = std::size_t;

// The ranks from `first` up to, but not including, `end`.
struct Ranks {
  Rank first = 0;
  Rank end = 1;
  bool contains(Rank rank) const { return rank >= first && rank < end; }
};

class Cluster {
 public:
  Cluster(const Options& options, const Setup& setup, std::size_t hosted_members);

  // Starts the nodes, runs until every node shows every member as alive and the gossip about the
  // joins has ended, and starts the measurements. Returns false if the cluster does not converge.
  bool warm_up();

  const Options& options() const { return options_; }
  std::size_t size() const { return nodes_.size(); }
  Instant now() const { return world_.now(); }
  Random& randomness() { return random_; }
  // Returns a node to which `rank` has a liveness connection, or the next rank if there is none.
  Rank observed_by(Rank rank);

  // Degrade the links until heal(), as the functions of a LinkRule do.
  void filter(std::function<LinkAction(Rank from, Rank to, LinkProtocol protocol)> action);
  void delay(std::function<Duration(Rank from, Rank to)> one_way);
  void heal() { world_.links().heal_all(); }
  // Restricts the false failures to the pairs for which `has_path` is true. The default is all.
  void set_paths(std::function<bool(Rank reporter, Rank member)> has_path);

  void run(Duration length) { world_.run_until(now() + length); }
  void pause(Rank rank, Duration length);
  // Power off the machines, or kill the processes, and call await_failure().
  void power_off(Ranks victims) { stop(victims, true); }
  void kill(Ranks victims) { stop(victims, false); }
  // Runs until all other running nodes show the members of `victims` as failed, or for `limit`, and
  // records the time as Measures::known_s.
  void await_failure(Ranks victims, Duration limit);

  Measures measures() const;

 private:
  // What one node has reported about one member.
  struct View {
    bool alive = false;
    std::uint32_t false_failures = 0;
  };
  void stop(Ranks victims, bool power_loss);
  void on_member(NodeId reporter, const events::Member& event);
  void print_trace(NodeId reporter, const events::Trace& trace) const;
  bool is_awaited(std::size_t reporter, std::size_t member) const;
  bool runs(std::size_t member) const { return world_.running(nodes_[ranks_[member]]); }

  Options options_;
  Random random_;
  World world_;
  Traffic traffic_;
  std::vector<NodeId> nodes_;  // by rank
  std::vector<Rank> ranks_;    // by member; a hosted member has the rank of its node
  std::vector<View> views_;    // by reporter, then by member
  std::function<bool(Rank, Rank)> has_path_;
  Ranks awaited_{0, 0};
  std::size_t alive_views_ = 0;
  std::size_t awaited_views_ = 0;  // views that still show an awaited member as alive
  Instant began_{};
  std::size_t victims_ = 0;
  std::optional<double> known_s_;
};

}  // namespace starling::sim::matrix
