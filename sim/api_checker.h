// Holds the dealings between an engine and its owner against their contract: commands are answered
// once, counts agree with events, queues and packets stay in bounds, a shard comes to rest.
//
// core/engine/shard.h, core/api/commands.h, core/api/options.h. Owned by the Checkers; one
// thread.
#pragma once

#include <set>
#include <vector>

#include "core/api/events.h"
#include "core/api/options.h"
#include "sim/violation.h"

namespace starling::sim {

struct ApplicationLimits {
  std::size_t packet_bytes_max = 0;
  std::size_t serf_queue_max = 0;
  std::uint32_t streams_max = 0;
  std::uint32_t polls_at_one_instant_max = 1000;
  // Several shards add their numbers up one after the other, while events go on: their sum is not
  // of one instant, and is not compared with what the events say.
  std::uint32_t shards = 1;
  std::uint32_t hosted_max = 1;  // members that one engine hosts at a time

  // udp_buffer_bytes bounds gossip, labels and encryption included; a checksum and one length may
  // come on top (protocol/memberlist section 4.6). Direct user messages know no budget but theirs.
  static ApplicationLimits of(const EngineOptions& options);
};

// What the checkers know themselves about a node's numbers.
struct ExpectedNumbers {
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
  // It drains its events late until its next process: reports are held back, counts run ahead.
  void on_slow_application(NodeId node) { slow_[index_of(node)] = true; }
  void on_command(NodeId node, std::uint64_t request_id) {
    asked_[index_of(node)].insert(request_id);
  }
  void on_answer(Instant now, NodeId node, std::uint64_t request_id);
  void on_stats(Instant now, NodeId node, const Stats& stats, const ExpectedNumbers& expected);
  void on_packet(Instant now, NodeId node, std::size_t bytes);
  // `polls`: how often the shard was polled at this instant without coming to rest.
  void on_polls(Instant now, NodeId node, std::uint32_t polls);

  // Of the commands up to this one.
  std::size_t unanswered(NodeId node, std::uint64_t request_id) const;

 private:
  struct Clocks {
    std::uint64_t member = 0, event = 0, query = 0;
    std::uint32_t incarnation = 0;
  };
  ApplicationLimits limits_;
  Violations& violations_;
  std::vector<std::set<std::uint64_t>> asked_;
  std::vector<Clocks> clocks_;
  std::vector<bool> slow_;
};

}  // namespace starling::sim
