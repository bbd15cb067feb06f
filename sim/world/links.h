// Connectivity and latency between nodes: partitions, one-way blocks, rules and power loss.
//
// The datagram and stream models share one instance, so a partition affects both. Owned by the
// world; single-threaded.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "core/base/time.h"
#include "sim/world/node_id.h"
#include "sim/world/random.h"

namespace starling::sim {

struct LatencyModel {
  // Each directed link has a fixed base latency, sampled from this range.
  Duration floor_min = std::chrono::microseconds(50);
  Duration floor_max = std::chrono::microseconds(500);
  // Maximum jitter per datagram or segment. The jitter is this value times the cube of a uniform
  // random number, so it is usually small.
  Duration jitter_max = std::chrono::microseconds(500);
  // Each node has a position in a square whose side has this one-way latency. The distance between
  // two nodes adds to the base latency. Zero puts all nodes at the same position.
  Duration plane_side = Duration::zero();
  // If set, samples the whole latency and overrides the fields above.
  std::function<Duration(NodeId from, NodeId to, Random& random)> sampler;
};

enum class LinkProtocol : std::uint8_t { udp, tcp };
// `reject` drops a datagram, and answers a TCP segment with a reset, like a firewall's REJECT rule.
enum class LinkAction : std::uint8_t { pass, drop, reject };

// A degradation of some links, for datagrams and TCP segments alike. Either function may be empty.
struct LinkRule {
  // Called once per datagram and once per transmission of a segment, so it may be random.
  std::function<LinkAction(NodeId from, NodeId to, LinkProtocol protocol)> action;
  // Returns the additional one-way latency.
  std::function<Duration(NodeId from, NodeId to)> delay;
};

class Links {
 public:
  // `seed` determines the base latencies, independently of calls to latency().
  Links(std::size_t nodes, const LatencyModel& model, std::uint64_t seed)
      : nodes_(nodes), model_(model), seed_(seed), powered_off_(nodes), moves_(nodes) {}

  std::size_t nodes() const { return nodes_; }

  // Gives the node a new address. The old address becomes unreachable.
  void move(NodeId node) { ++moves_[index_of(node)]; }
  Endpoint endpoint(NodeId node) const { return endpoint_of(node, moves_[index_of(node)]); }
  std::optional<NodeId> current_node_at(const Endpoint& endpoint) const {
    const std::optional<NodeId> node = node_at(endpoint, nodes_);
    return node && this->endpoint(*node) == endpoint ? node : std::nullopt;
  }

  // Separates nodes of different groups until heal() is called with the same number. Several
  // partitions may be active; a link is open only if all of them allow it.
  void split(std::uint32_t number, std::vector<std::uint8_t> group_of_node);
  // Applies `rule` until heal() is called with the same number. Delays add up, and the earliest
  // rule that does not pass a packet decides its action.
  void add_rule(std::uint32_t number, LinkRule rule);
  void heal(std::uint32_t number);
  // Drops all traffic in one direction. Calls nest: each needs one open_again().
  void close(NodeId from, NodeId to) { blocked_.insert(at(from, to)); }
  void open_again(NodeId from, NodeId to);
  // Powers the machine off or on. While off, it sends and receives nothing, not even resets.
  void set_powered_off(NodeId node, bool dark) { powered_off_[index_of(node)] = dark; }
  // Ends all partitions, one-way blocks and rules. Machines that are off stay off.
  void heal_all();

  bool open(NodeId from, NodeId to) const {
    return !blocked(from, to) && !dark(from) && !dark(to) && !partitioned(from, to);
  }
  bool dark(NodeId node) const { return powered_off_[index_of(node)]; }
  bool blocked(NodeId from, NodeId to) const { return blocked_.contains(at(from, to)); }
  bool partitioned(NodeId a, NodeId b) const;
  // Returns what the rules do to one datagram or segment. Independent of open().
  LinkAction action(NodeId from, NodeId to, LinkProtocol protocol) const;

  // Returns the minimum latency of a link.
  Duration floor(NodeId from, NodeId to) const;
  // Samples the latency of one datagram or segment.
  Duration latency(NodeId from, NodeId to, Random& random) const;

 private:
  struct Partition {
    std::uint32_t number;
    std::vector<std::uint8_t> group_of_node;
  };
  // Returns the propagation delay between the positions of two nodes.
  Duration propagation(NodeId from, NodeId to) const;
  std::size_t at(NodeId from, NodeId to) const { return index_of(from) * nodes_ + index_of(to); }

  std::size_t nodes_;
  LatencyModel model_;
  std::uint64_t seed_;
  std::vector<bool> powered_off_;
  std::multiset<std::size_t> blocked_;  // one at() for each call of close()
  std::vector<std::uint8_t> moves_;
  std::vector<Partition> partitions_;
  std::vector<std::pair<std::uint32_t, LinkRule>> rules_;
};

}  // namespace starling::sim
