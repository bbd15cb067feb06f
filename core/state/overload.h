// Overload detection: decides whether a shard is healthy enough to suspect other members.
//
// An overloaded shard processes acks too late and would suspect healthy members, and each suspicion
// adds load to the whole cluster. It therefore neither starts nor expires suspicions. A shard is
// overloaded:
// - for one probe timeout after a poll or a probe ran more than half a probe timeout late, which
//   gives it time to process the backlog;
// - while it receives a full burst of packets in every poll (ShardState::is_overloaded).
//
// In addition, new suspicions are neither started nor forwarded while the gossip queue would take
// longer than a suspicion timeout to drain. Members that have really failed are detected later.
#pragma once

#include <cstdint>

#include "core/base/time.h"

namespace starling {

struct ShardState;

// Overload detection.
struct OverloadState {
  Instant poll_start{};               // start of the current poll
  Instant poll_due = Instant::max();  // the deadline that the previous poll returned
  Instant overloaded_until{};
  std::uint32_t full_polls = 0;  // consecutive polls that received a full burst of packets
};

// Call at the start of each poll, before any other work.
void record_poll_start(ShardState& shard, Instant now);
// Records that work due at `due` is running only now.
void record_delay(ShardState& shard, Instant now, Instant due);

bool is_keeping_up(const ShardState& shard, Instant now);
// Whether the gossip queue will drain within one suspicion timeout.
bool gossip_queue_drains(const ShardState& shard);

}  // namespace starling
