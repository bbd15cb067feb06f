// ShardImpl: the implementation behind Shard, which defines the order of work in a poll.
//
// A poll handles commands, then shard messages and datagrams, then expired timers. After a process
// pause, the shard therefore reads all pending input before it declares any member failed (see
// PauseGuard). Each kind of work is bounded per poll, so a ping never waits behind 100,000 timers.
// The class uses no clock, thread or system call, and does not allocate after construction. It only
// dispatches to the components.
#pragma once

#include "core/api/budget.h"
#include "core/shard/components.h"
#include "core/shard/user_event_queue.h"
#include "core/state/shard_state.h"

namespace starling {

// A shard's ends of the rings to and from the application.
struct ShardRings {
  EventWriter events;
  RingWriter logs;
  RingReader commands, user_events;
};

class ShardImpl {
 public:
  ShardImpl(Arena& arena, const EngineOptions& options, Instant start, ShardRings rings,
            ShardPlacement placement = {});
  static std::size_t footprint(const EngineOptions& options);

  PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                  const Budget& budget = {});
  bool on_stream(Instant now, const StreamEvent& event);
  bool owes_response(StreamId stream);
  // See Shard::accepts_stream_events.
  bool accepts_stream_events() const {
    return (shard_.alone() || shard_.queues.has_headroom()) &&
           accepts_stream_input(*components_.sync);
  }
  // See Shard::has_shard_messages.
  bool has_shard_messages() const { return shard_.queues.waiting(); }
  std::span<const StreamOp> take_stream_ops() { return shard_.out.take_stream_ops(); }
  NodeView& view() { return *shard_.view; }
  const EngineOptions& options() const { return shard_.options; }
  // See Shard::take_idle_memory.
  MutableBytes take_idle_memory();

 private:
  void start(Instant now);
  struct Commands {
    std::size_t taken = 0;
    bool more = false;     // the batch limit or budget was reached; more may be queued
    bool waiting = false;  // commands are blocked until the application or a shard catches up
  };
  Commands take_commands(Instant now, const Budget& budget);
  // Fires a batch of expired timers. Returns false if more remain.
  bool fire_timers(Instant now, const Budget& budget);
  // Continues at most `count` pending walks, and at least one even if the budget is spent.
  void resume_walks(Instant now, std::size_t count);
  // Reports deferred rows to the application. Returns false if the budget interrupted that.
  bool flush_reports(Instant now);
  // Fires one timer. If too few tx buffers remain, rearms it for the next poll and returns false.
  bool fire(Instant now, TimerId id);

  // Returns the memory of one of the parts that are checked periodically, if it is idle.
  MutableBytes take_idle_part(std::uint32_t part);

  Instant next_idle_check_{};
  std::uint32_t idle_parts_left_ = 0;  // in the current check
  ShardState shard_;
  Components components_;
  UserEventQueue user_events_;
  RingReader commands_;
};

}  // namespace starling
