// UserEventQueue executes commands::UserEvent from their ring, in order. Shard 0 only.
//
// An event goes into the sender log, unless it has a stop rule and no stamp and is gossiped.
// A command that must wait stays at the front of the ring. The ring then fills, which is the
// backpressure that the application sees.
//
// Gossip has no flow control, and members remember only 512 Lamport times. Events with a stop rule
// therefore have a rate limit. By default, each outlasts its gossip and one round of anti-entropy.
#pragma once

#include "core/api/budget.h"
#include "core/events/sender_logs.h"

namespace starling {

class UserEventQueue {
 public:
  // Events with a stop rule that may exceed the rate limit, or wait in the broadcast queue.
  static constexpr std::uint32_t gossip_burst = 128;

  // The shard and the components must outlive the queue.
  UserEventQueue(ShardState& shard, SenderLogs& logs, EventGossipState& event_gossip,
                 RingReader ring)
      : shard_(shard), logs_(logs), event_gossip_(event_gossip), ring_(std::move(ring)) {}

  struct Taken {
    std::size_t count = 0;
    Instant next_due = Instant::max();  // when to call take() again
  };
  // Executes a batch of commands.
  Taken take(Instant now, const Budget& budget);

 private:
  bool submit(Instant now, std::uint64_t request_id, const commands::UserEvent& command);
  bool may_gossip(Instant now);

  ShardState& shard_;
  SenderLogs& logs_;
  EventGossipState& event_gossip_;
  RingReader ring_;
  bool appending_ = false;  // the first command has passed its checks, and may be partly in the log
  Instant gossip_spent_until_ = Instant::min();
  Instant gossip_waits_since_ = Instant::max();
};

}  // namespace starling
