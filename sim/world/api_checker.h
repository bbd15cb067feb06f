// Checks the contract between an engine and its application: each command completes once, counts
// agree with events, queues and packets stay within their limits, and every shard becomes idle.
//
// See core/engine/shard.h, core/api/commands.h and core/api/options.h. Owned by Checkers;
// single-threaded.
#pragma once

#include <set>
#include <vector>

#include "core/api/events.h"
#include "core/api/options.h"
#include "sim/world/violation.h"

namespace starling::sim {

struct ApplicationLimits {
  std::size_t packet_bytes_max = 0;
  std::size_t serf_queue_max = 0;
  std::uint32_t streams_max = 0;
  std::uint32_t polls_at_one_instant_max = 1000;
  // With several shards, the stats are summed shard by shard while events continue. The sum is not
  // a consistent snapshot, so the checker does not compare it with the events.
  std::uint32_t shards = 1;
  std::uint32_t hosted_max = 1;  // maximum number of members that one engine hosts

  // Derives the limits from `options`. udp_buffer_bytes limits a gossip packet, including label and
  // encryption, but a checksum and one length field may be added to it (protocol/memberlist section
  // 4.6). Queries and responses sent by unicast are bound only by their own size limits.
  static ApplicationLimits of(const EngineOptions& options);
};

// The counts that the checkers derive from a node's events.
struct ExpectedCounts {
  std::uint32_t nodes = 0;
  std::uint32_t suspicions = 0;
  std::uint32_t members = 0;
  std::uint32_t members_alive = 0;  // alive or leaving, as the engine counts
  std::uint32_t members_failed = 0;
  std::uint32_t members_left = 0;
};

class ApiChecker {
 public:
  ApiChecker(const ApplicationLimits& limits, std::size_t nodes, Violations& violations);

  void on_start(NodeId node);
  // Records that the node's application drains events late. The engine's counts may then be ahead
  // of the events, so they are not compared until the node restarts.
  void on_slow_application(NodeId node) { slow_[index_of(node)] = true; }
  void on_command(NodeId node, std::uint64_t request_id) {
    pending_[index_of(node)].insert(request_id);
  }
  void on_completion(Instant now, NodeId node, std::uint64_t request_id);
  void on_stats(Instant now, NodeId node, const Stats& stats, const ExpectedCounts& expected);
  void on_packet(Instant now, NodeId node, std::size_t bytes);
  // `polls` is the number of times that the shard was polled at this instant without becoming idle.
  void on_polls(Instant now, NodeId node, std::uint32_t polls);

  // Returns the number of incomplete commands with an id up to and including `request_id`.
  std::size_t incomplete(NodeId node, std::uint64_t request_id) const;

 private:
  struct Clocks {
    std::uint64_t member = 0, event = 0, query = 0;
    std::uint32_t incarnation = 0;
  };
  ApplicationLimits limits_;
  Violations& violations_;
  std::vector<std::set<std::uint64_t>> pending_;
  std::vector<Clocks> clocks_;
  std::vector<bool> slow_;
};

}  // namespace starling::sim
