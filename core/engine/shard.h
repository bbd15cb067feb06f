// Shard: the run-time interface to one part of a node's member table.
//
// The caller runs this loop:
// 1. Pass stream events to on_stream() and received datagrams to poll().
// 2. Send the filled tx buffers and perform the operations from take_stream_ops().
// 3. Wait for input, a wakeup or PollResult::next_due.
//
// No method blocks, reads a clock, starts a thread or allocates. Call all methods of a shard from
// one thread. The same seed, inputs and instants produce the same outputs.
#pragma once

#include <memory>
#include <span>

#include "core/api/budget.h"
#include "core/api/packets.h"
#include "core/api/streams.h"
#include "core/base/time.h"

namespace starling {

class ShardImpl;

// A non-owning handle, obtained from Engine and valid for the engine's lifetime.
class Shard {
 public:
  // The preferred and the minimum number of tx buffers for poll(). Fewer than the preferred number
  // reduce throughput. Below the minimum, the shard may make no progress.
  static constexpr std::size_t tx_buffers_preferred = 64;
  static constexpr std::size_t tx_buffers_min = 8;

  // The preferred number of datagrams per poll().
  static constexpr std::size_t rx_burst_preferred = rx_burst_size;

  // Used by Engine. `impl` must outlive the handle.
  explicit Shard(ShardImpl& impl) : impl_(&impl) {}

  // Executes commands, processes messages from other shards and the datagrams in `rx`, runs expired
  // timers, and writes outgoing datagrams to `tx`. Each kind of work is bounded per call. If work
  // remains, for example because `tx` is full or `budget` is spent, PollResult::next_due is `now`.
  // The shard keeps no reference to `rx` or `tx`.
  //
  // `now` must never decrease. Any shard accepts any datagram. Pass all waiting datagrams, because
  // the shard takes an empty `rx` to mean that none is waiting. This matters after a pause, when a
  // poll comes much later than next_due and acks may still be unread. To avoid false positives, the
  // shard then suspends its timers until a poll has an empty `rx`, for at most one second.
  PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                  const Budget& budget = {});

  // Processes one stream event; shard 0 only. Input above 1 KiB is only buffered for poll(). Any
  // number of events may precede a poll(). Returns false, without processing the event, if too many
  // operations are pending: call take_stream_ops() and pass the event again. This cannot happen if
  // the caller takes the operations at least once per 2 * CapacityOptions::streams_max streams.
  bool on_stream(Instant now, const StreamEvent& event);

  // Returns whether on_stream() may be called now. False while the queues to other shards are full,
  // because stream input is forwarded through them and would be lost. Also false while the stream
  // buffers are nearly full, until polls have decoded their input.
  bool accepts_stream_events() const;
  // Returns whether an accepted stream has a request that is not yet decoded or answered; shard 0
  // only. Delay its `closed` event meanwhile, because the peer may have closed only its own side.
  bool owes_response(StreamId stream) const;
  // Returns whether messages from other shards are waiting for poll(). Check before sleeping.
  bool has_shard_messages() const;

  // Returns the stream operations produced since the last call, in the order in which to perform
  // them. The span is valid until the next poll() or on_stream(). The bytes of a write stay valid
  // as StreamOp describes.
  std::span<const StreamOp> take_stream_ops();

  // Returns a range of the engine's memory that was used and is now idle, or an empty span if there
  // is none. The stream buffers are returned at once after a large message. Empty broadcast queues,
  // an empty event ring and an unused pool of streams are returned at most once per second. Until
  // its next call to the shard, the caller may release the pages with madvise() or zero them. It
  // must keep the range mapped. Calling this is optional; without it, those pages stay resident.
  MutableBytes take_idle_memory();

 private:
  ShardImpl* impl_;
};

}  // namespace starling
