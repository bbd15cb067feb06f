// run_shard(): the event loop that drives one shard with one transport on the calling thread.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>

#include "core/engine/shard.h"
#include "io/clock.h"
#include "io/mapped_memory.h"
#include "io/thread/shard_wakeups.h"
#include "io/transport.h"

namespace starling::io {

// Datagrams per poll. Each batch holds several full runs (segmentation.h). One poll of another
// shard takes at most rx_batch_max forwarded messages (core/shard/shard_messages_in.cc).
inline constexpr std::size_t rx_batch_max = 4 * Shard::rx_burst_preferred;
inline constexpr std::size_t tx_batch_max = 6 * Shard::tx_buffers_preferred;

// Borrows buffers to replace the first `sent` of the `lent` buffers at the front of `tx`, and to
// fill the rest of `tx`. Returns the new number of buffers. Unused buffers stay in place, so the
// cost is proportional to `sent`, and an idle shard keeps writing to the same few pages.
inline std::size_t refill_tx(DatagramTransport& datagrams, std::span<TxPacket> tx, std::size_t lent,
                             std::size_t sent) {
  for (std::size_t at = datagrams.borrow(tx.first(sent)); at < sent; --sent)
    tx[sent - 1] = tx[--lent];
  return lent + datagrams.borrow(tx.subspan(lent));
}

// Settings for run_shard().
struct RunOptions {
  // How long to keep polling after the last I/O before sleeping. With zero, an idle shard uses no
  // CPU, and each wakeup costs some tens of microseconds. With Duration::max(), the loop never
  // sleeps.
  Duration spin = Duration::zero();
  // Maximum time between two calls of `on_events`, for applications with periodic work. Capped at
  // one hour. With zero, `on_events` is called only when events are ready.
  Duration application_interval = Duration::zero();
  // The wakeup state shared by the node's shards, or nullptr for a single-shard node. Not owned;
  // must outlive the loop.
  ShardWakeups* wakeups = nullptr;
  // The index of this shard in `wakeups`.
  std::size_t shard = 0;
};

// The interface that run_shard() requires. Shard (core/engine/shard.h) implements and documents it;
// tests use a fake.
template <class Driven>
concept Drivable = requires(Driven shard, Instant now, std::span<const RxPacket> rx,
                            std::span<TxPacket> tx, const StreamEvent& event) {
  { shard.poll(now, rx, tx) } -> std::same_as<PollResult>;
  { shard.take_stream_ops() } -> std::same_as<std::span<const StreamOp>>;
  shard.on_stream(now, event);
  { shard.accepts_stream_events() } -> std::same_as<bool>;
  { shard.owes_response(event.stream) } -> std::same_as<bool>;
  { shard.has_shard_messages() } -> std::same_as<bool>;
  { shard.take_idle_memory() } -> std::same_as<MutableBytes>;
};

// Runs `shard` on the calling thread until `stop` is true. Each iteration receives datagrams,
// delivers stream events, polls the shard, and sends its output. The loop then sleeps until I/O
// arrives or the shard's next deadline.
//
// - `shard` and `transport` belong to the calling thread until the function returns. Other threads
//   may still use the transport's thread-safe functions.
// - `stop` may be set by any thread, which must then call `transport.wake()`.
// - `on_events` takes no arguments and runs on the calling thread, so it must not block. It is
//   called after each poll that sets PollResult::events_ready, and at least every
//   `options.application_interval` if that is set. It typically rings a Doorbell.
//
// The loop passes the shard's idle memory to MappedMemory::release_pages(). Before it returns, it
// gives back all borrowed buffers and calls `transport.leave()`, so the transport cannot be run
// again. It does not make the member leave the cluster.
template <Drivable Driven, class OnEvents>
void run_shard(Driven& shard, Transport& transport, const std::atomic<bool>& stop,
               OnEvents&& on_events, RunOptions options = {}) {
  struct ToShard final : StreamTransport::Sink {
    ToShard(Driven& to, Instant at) : shard(&to), now(at) {}
    void on_event(const StreamEvent& event) override { shard->on_stream(now, event); }
    bool owes_response(StreamId stream) override { return shard->owes_response(stream); }
    Driven* shard;
    Instant now;
  };

  DatagramTransport& datagrams = transport.datagrams();
  StreamTransport& streams = transport.streams();
  std::array<RxPacket, rx_batch_max> rx;
  std::array<TxPacket, tx_batch_max> tx;
  std::size_t held = 0;                     // packets received and not yet consumed by the shard
  std::size_t lent = datagrams.borrow(tx);  // transmit buffers borrowed and not yet sent
  Instant busy_at = MonotonicClock::now();
  const bool has_interval = options.application_interval > Duration::zero();
  const Duration application_interval =
      std::min<Duration>(options.application_interval, std::chrono::hours(1));
  Instant application_due = has_interval ? busy_at : Instant::max();

  // Pairs with the store in ShardThread::stop().
  while (!stop.load(std::memory_order_acquire)) {
    held += datagrams.receive(std::span(rx).subspan(held));

    const Instant now = MonotonicClock::now();  // the loop's only clock read per iteration
    ToShard sink(shard, now);
    // Hold back stream input while the queues to other shards are full, because the shard may have
    // to forward it.
    const std::size_t delivered = shard.accepts_stream_events() ? streams.deliver(sink) : 0;
    const PollResult result = shard.poll(now, std::span(rx).first(held), std::span(tx).first(lent));
    const std::span<const StreamOp> ops = shard.take_stream_ops();
    if (!ops.empty()) streams.submit(ops);
    for (MutableBytes idle; !(idle = shard.take_idle_memory()).empty();) {
      MappedMemory::release_pages(idle);
    }
    datagrams.send(std::span(tx).first(result.tx_count));
    datagrams.release(std::span(rx).first(result.rx_consumed));
    if (result.shards_to_wake != 0 && options.wakeups != nullptr)
      options.wakeups->wake(result.shards_to_wake);
    if (result.events_ready || now >= application_due) {
      on_events();
      if (has_interval) application_due = now + application_interval;
    }

    const bool more = held == rx.size() && result.rx_consumed > 0;
    lent = refill_tx(datagrams, tx, lent, result.tx_count);
    std::shift_left(rx.begin(), rx.begin() + static_cast<std::ptrdiff_t>(held),
                    static_cast<std::ptrdiff_t>(result.rx_consumed));
    held -= result.rx_consumed;

    const Instant due = std::min(result.next_due, application_due);
    if (more || due <= now) continue;
    if (options.spin > Duration::zero()) {
      if (result.rx_consumed + result.tx_count + delivered + ops.size() > 0) busy_at = now;
      if (now - busy_at < options.spin) continue;
    }
    if (options.wakeups == nullptr) {
      transport.wait(due - now);
      continue;
    }
    options.wakeups->prepare_sleep(options.shard);
    if (!shard.has_shard_messages()) transport.wait(due - now);
    options.wakeups->finish_sleep(options.shard);
  }

  datagrams.release(std::span(rx).first(held));
  for (TxPacket& tx_buffer : std::span(tx).first(lent)) tx_buffer.bytes = 0;
  datagrams.send(std::span(tx).first(lent));
  transport.leave();
}

}  // namespace starling::io
