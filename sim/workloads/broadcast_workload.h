// A workload of user events for the sender logs: single events, bursts, large events and slow
// consumers. A BroadcastChecker judges these and all other unordered events of the world.
//
// Owned by a campaign or test; single-threaded. Create it before the nodes start. The world must
// not run after the workload is destroyed.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "sim/workloads/broadcast_checker.h"
#include "sim/world/world.h"

namespace starling::sim {

class BroadcastWorkload {
 public:
  BroadcastWorkload(World& world, Random random);
  BroadcastWorkload(const BroadcastWorkload&) = delete;
  BroadcastWorkload& operator=(const BroadcastWorkload&) = delete;

  // Events that one application submits as fast as its engine accepts them.
  struct Burst {
    std::size_t events = 1;
    std::size_t payload_bytes = 64;
    StopRule gossip{};
  };
  // Starts the burst after the node's earlier ones. It ends early if the process stops.
  void send(NodeId node, const Burst& burst);
  // Schedules random bursts within the next `length`, and pauses of consumers unless faults are
  // ruled out.
  void schedule_for(Duration length);
  // From now on, a gap or a failed member is a violation.
  void rule_out_faults() { faultless_ = true; }

  // Runs the world until all events are acknowledged and delivered, but for at most `bound`. Adds
  // the checker's violations to those of the world.
  void expect_all(Duration bound);

  // Returns the number of events that send() has accepted and no engine has completed yet.
  std::size_t unacknowledged() const;
  const BroadcastChecker& checker() const { return checker_; }

 private:
  struct Sender {
    std::uint32_t generation = 0;
    std::deque<Burst> bursts;
    std::map<std::uint64_t, std::vector<std::byte>> pending;  // borrowed payloads, by request id
    bool retry_scheduled = false;
  };
  ProcessId process_of(NodeId node) const { return {node, world_.generation(node)}; }
  Burst pick_burst(NodeId node);
  void submit(NodeId node);
  void on_event(NodeId node, const Event& event);
  bool knows_serf_member(NodeId node) const;

  World& world_;
  Random random_;
  std::vector<NodeId> serf_peers_;
  BroadcastChecker checker_;
  std::vector<Sender> senders_;  // by node
  std::uint64_t submitted_ = 0;
  bool faultless_ = false;
};

}  // namespace starling::sim
