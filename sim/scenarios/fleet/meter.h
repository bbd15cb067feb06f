// TrafficMeter counts the bytes that each node of a world sends, and those that cross zones.
//
// Counts include IPv4, UDP and TCP headers, and datagrams that are then lost. They omit TCP
// handshakes, acks and retransmissions. Single-threaded.
#pragma once

#include <functional>
#include <vector>

#include "sim/world/world.h"

namespace starling::sim {

class TrafficMeter {
 public:
  struct Sent {
    std::uint64_t bytes = 0, cross_zone_bytes = 0;
  };

  // Replaces the world's packet hook and write hook. The world must not run after the meter's
  // destruction.
  TrafficMeter(World& world, std::function<std::size_t(NodeId)> zone_of_node);
  TrafficMeter(const TrafficMeter&) = delete;
  TrafficMeter& operator=(const TrafficMeter&) = delete;

  const Sent& sent(NodeId node) const { return sent_[index_of(node)]; }

 private:
  void add(NodeId from, NodeId to, std::size_t bytes);

  std::function<std::size_t(NodeId)> zone_of_;
  std::vector<Sent> sent_;
};

}  // namespace starling::sim
