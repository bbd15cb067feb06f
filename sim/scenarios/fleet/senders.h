// ManySenders: one event from each of more senders than a simulation can run.
//
// Each event is the only packet of a fleet log of its own, and has 64 bytes. It arrives at a bridge
// as if from a member of that cell. No sender exists that could repair it.
#pragma once

#include "sim/scenarios/fleet/cluster.h"
#include "sim/world/client.h"

namespace starling::sim {

class ManySenders final : private Client {
 public:
  // The default fleet_event_rate allows about this many.
  static constexpr std::size_t events_per_second = 15'000;

  // Begins to pass the events to the agents `entries`, in turn. Must exist until the last is sent.
  // `source` is a port that does not run.
  ManySenders(FleetCluster& cluster, NodeId source, std::vector<std::size_t> entries,
              std::size_t senders);

  // Returns true if the agent has delivered each event, or a gap that covers it.
  bool is_accounted_at(std::size_t agent) const;
  // Totals of all agents.
  std::size_t delivered() const { return delivered_; }
  std::size_t repeated() const { return repeated_; }

 private:
  struct Receiver {
    std::vector<bool> accounted;  // by sender
    std::size_t count = 0;        // of those
    bool has_open_gap = false;    // of events::Gap::any_sender
  };
  void send_next();
  void on_event(NodeId node, const Event& event) override;

  FleetCluster& cluster_;
  const NodeId source_;
  const std::vector<std::size_t> entries_;
  const std::size_t senders_;
  std::map<std::uint64_t, std::size_t> sent_;  // the number of each LogId::sender
  std::map<std::size_t, Receiver> receivers_;  // by agent
  std::size_t delivered_ = 0, repeated_ = 0;
};

}  // namespace starling::sim
