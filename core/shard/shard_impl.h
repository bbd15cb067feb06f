// A shard: one partition of a node, turned by its shard. The table of contents of a turn.
//
// Commands, then mail and datagrams, then timers that are due: a process that was stopped for a
// while first hears all that came in meanwhile and only then decides who has failed (hearing.h).
// Each turn takes a bounded number of everything, so that a ping never waits behind a hundred
// thousand timers. Pure: no clock, no thread, no system call, no allocation after construction.
// Composition only; the work is in the files beside.
#pragma once

#include "core/api/budget.h"
#include "core/node/shard_state.h"

namespace starling {

class ShardImpl {
 public:
  ShardImpl(Arena& arena, const EngineOptions& options, Instant start, EventWriter events,
            RingReader commands, ShardPlacement place = {});
  static std::size_t footprint(const EngineOptions& options);

  PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                  const Budget& budget = {});
  bool on_stream(Instant now, const StreamEvent& event);
  // See Shard::wants_streams.
  bool wants_streams() const { return shard_.alone() || shard_.queues.roomy(); }
  // See Shard::has_shard_messages.
  bool has_shard_messages() const { return shard_.queues.waiting(); }
  std::span<const StreamOp> take_stream_ops() { return shard_.out.take_stream_ops(); }
  // See Shard::take_idle_memory.
  MutableBytes take_idle_memory() { return shard_.sessions.take_idle_memory(); }

 private:
  void start(Instant now);
  struct Commands {
    std::size_t taken = 0;
    bool more = false;     // may be there: the turn has taken its portion
    bool waiting = false;  // some must wait until the owner or another shard has caught up
  };
  Commands take_commands(Instant now, const Budget& budget);
  // Fires what is due, a portion of it in one turn; false when there is more.
  bool fire_timers(Instant now, const Budget& budget);
  // False: not enough blanks; the timer is armed again for the next turn.
  bool fire(Instant now, TimerId id);
  void fire_fixed(Instant now, FixedTimer id);
  // Sees to it that the gossip tick comes when it has something to do.
  void arm_gossip(Instant now);

  ShardState shard_;
  RingReader commands_;
  Instant gossip_tick_{};  // the last one, or the start: the others lie whole intervals from it
  Instant gossip_news_{};  // the last round for the sake of news by id
};

}  // namespace starling
