// Operator: restarts, reinstalls, adds and removes the nodes of a site, and injects its faults.
//
// Each function runs the world until it is done, or until a guarantee is violated. The operator
// checks the guarantees Readiness, Graceful exit and Keys. Single-threaded.
#pragma once

#include "sim/scenarios/operators/site.h"
#include "sim/workloads/key_rotation.h"

namespace starling::sim {

class Operator {
 public:
  Operator(Site& site, Random random);

  // Sets up the network, and starts the site's machines.
  void boot();
  // Takes one of the site's steps, perhaps during a fault, and waits until all nodes are ready.
  // Calls `before` shortly before the step.
  void take_step(const std::function<void()>& before);
  // Sometimes cuts the power of the last victim again, because its observers must have recovered.
  void repeat_failure();
  void wait(Duration time);
  void await_settled();
  // Waits until `problem` returns nothing, and otherwise reports it.
  void expect(Duration limit, const std::function<std::optional<Violation>()>& problem);

  bool failed() const { return world_.violations().count() > 0; }
  const std::vector<std::string>& history() const { return history_; }

 private:
  using Nodes = std::vector<NodeId>;
  void note(const std::string& text, const Nodes& nodes = {});
  void await_readiness();
  NodeId any_node();
  Nodes any_rack();
  Exit any_exit() { return random_.chance(0.5) ? Exit::leave : Exit::stop; }
  void start(Nodes nodes, Duration apart_max);
  void exit(const Nodes& nodes, Exit how);
  void restart(const Nodes& nodes, Exit how, Duration down_max);
  void shape_network();
  void set_uplinks(bool transfer);
  void inject(Feature fault, const Nodes& nodes, Duration length);
  void take(Feature step);

  void reinstall_seeds();
  void add_or_remove_node();
  void remove_rack();
  void rotate_keys();
  void leave_while_cut_off();
  void remove_failed_node();
  void start_without_seeds(Exit how);
  void split_while_seeds_are_down();
  void flap_link();
  void change_address(Exit how);
  void fail_disk();
  void loop_crashes();
  void set_wrong_clock();
  void return_to_earlier_state(bool memory);

  Site& site_;
  World& world_ = site_.world();
  Random random_;
  Random steps_ =
      random_.fork("steps");  // seeds each step, so that it is independent of the others
  Random jitter_ = random_.fork("jitter");
  KeyRotation rotation_{world_};
  std::map<NodeId, Instant> spared_until_;  // see Feature::crash_loop
  NodeId afflicted_{};                      // by the latest fault or crash
  std::uint32_t link_rules_ = 0;
  std::vector<std::string> history_;
};

}  // namespace starling::sim
