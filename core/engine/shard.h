// A shard: one shard of the protocol, driven by whoever calls poll(). The whole run-time interface.
//
// A turn is: hand over what arrived (stream events with on_stream, datagrams with poll), then send
// what came back (filled packets, stream operations), then come again when something arrives or at
// next_due. Nothing in here blocks, reads a clock, starts a thread or allocates after creation.
// One caller at a time, always the same thread. Same inputs, same instants, same seed: same
// outputs.
#pragma once

#include <memory>
#include <span>

#include "core/api/budget.h"
#include "core/api/packets.h"
#include "core/api/streams.h"
#include "core/base/time.h"

namespace starling {

class ShardImpl;

class Shard {
 public:
  // The blanks that poll() is best lent. Fewer slow the shard down; with fewer than tx_buffers_min
  // work waits, whatever there is to do.
  static constexpr std::size_t tx_buffers_preferred = 64;
  static constexpr std::size_t tx_buffers_min = 8;

  // The datagrams that poll() is best handed at a time.
  static constexpr std::size_t burst_wanted = burst_usual;

  explicit Shard(ShardImpl& impl) : impl_(&impl) {}

  // Commands are drained here, due timers fire here, datagrams are answered here: a portion of each
  // in a turn, and next_due says `now` while there is more, also when tx is full or the budget
  // spent. Instants never go backwards. Hand over whatever waits: an empty rx says that nothing
  // does. After a pause (a turn that comes much later than next_due) no timer fires, so nobody is
  // declared dead, before such a turn, or a second of turns that all bring datagrams.
  PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                  const Budget& budget = {});

  // One stream event; any number of them may come before a poll(). False: what earlier ones led to
  // fills its room, and nothing was done. Take the operations and hand over the event again. It
  // does not happen to who takes them at least once for twice CapacityOptions::streams_max streams.
  bool on_stream(Instant now, const StreamEvent& event);

  // Whether on_stream() may be called now: what streams bring is passed on to other shards, and
  // what those have no room for is lost. With one shard always.
  bool wants_streams() const;
  // Whether another shard has sent something that poll() has not looked at: look before sleeping.
  bool has_shard_messages() const;

  // Operations produced since the last call, in order. The span is valid until the next call of
  // poll() or on_stream(); the bytes of a write stay valid as StreamOp says.
  std::span<const StreamOp> take_stream_ops();

  // A part of the engine's memory that was used for something large and holds nothing any more;
  // empty: none. What lies in it may be given back to the system, as long as the addresses stay.
  // Optional: without it the engine keeps what it has touched.
  MutableBytes take_idle_memory();

 private:
  ShardImpl* impl_;
};

}  // namespace starling
