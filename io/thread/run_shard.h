// The loop: one thread, one shard, its ports. Everything else in a running node is called from it.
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

struct RunOptions {
  // Keep asking for this long after the last piece of work before sleeping. Zero: an idle node
  // costs nothing; a wake costs some tens of microseconds.
  // Duration::max(): never sleep.
  Duration spin = Duration::zero();
  // Call the owner at least this often, for what it does by the clock. Zero: only when there is
  // news.
  Duration application_interval = Duration::zero();
  // The other shards of the node, if there are any, and which of them this is.
  ShardWakeups* bells = nullptr;
  std::size_t shard = 0;
};

// What the loop drives: a Shard, or a script in tests.
template <class Driven>
concept Drivable = requires(Driven shard, Instant now, std::span<const RxPacket> rx,
                            std::span<TxPacket> tx, const StreamEvent& event) {
  { shard.poll(now, rx, tx) } -> std::same_as<PollResult>;
  { shard.take_stream_ops() } -> std::same_as<std::span<const StreamOp>>;
  shard.on_stream(now, event);
  { shard.wants_streams() } -> std::same_as<bool>;
  { shard.has_shard_messages() } -> std::same_as<bool>;
  { shard.take_idle_memory() } -> std::same_as<MutableBytes>;
};

// Runs until `stop` is set (and the ports were woken). `on_news` is called after a turn with news,
// to tell the owner that there may be events (see Doorbell), and every `application_interval`. The
// last thing it does is ports.leave().
template <Drivable Driven, class OnNews>
void run_shard(Driven& shard, Transport& transport, const std::atomic<bool>& stop, OnNews&& on_news,
               RunOptions options = {}) {
  struct ToShard final : StreamTransport::Sink {
    ToShard(Driven& to, Instant at) : shard(&to), now(at) {}
    void on_event(const StreamEvent& event) override { shard->on_stream(now, event); }
    Driven* shard;
    Instant now;
  };

  DatagramTransport& datagrams = transport.datagrams();
  StreamTransport& streams = transport.streams();
  std::array<RxPacket, Shard::burst_wanted> rx;
  std::array<TxPacket, 2 * Shard::tx_buffers_preferred> tx;
  std::size_t held = 0;  // received and not yet taken by the shard
  std::size_t lent = 0;  // blanks at hand
  Instant busy_at = MonotonicClock::now();
  const bool asked_to_call = options.application_interval > Duration::zero();
  const Duration application_interval =
      std::min<Duration>(options.application_interval, std::chrono::hours(1));
  Instant application_due = asked_to_call ? busy_at : Instant::max();

  // Pairs with the store in ShardThread::stop().
  while (!stop.load(std::memory_order_acquire)) {
    held += datagrams.receive(std::span(rx).subspan(held));
    lent += datagrams.borrow(std::span(tx).subspan(lent));

    const Instant now = MonotonicClock::now();  // the only clock read of a turn with work
    ToShard sink(shard, now);
    // What streams bring may be for other shards: it waits while those have no room.
    const std::size_t delivered = shard.wants_streams() ? streams.deliver(sink) : 0;
    const PollResult turn = shard.poll(now, std::span(rx).first(held), std::span(tx).first(lent));
    const std::span<const StreamOp> ops = shard.take_stream_ops();
    if (!ops.empty()) streams.submit(ops);
    for (MutableBytes idle; !(idle = shard.take_idle_memory()).empty();) {
      MappedMemory::give_back(idle);
    }
    datagrams.send(std::span(tx).first(turn.tx_count));
    datagrams.release(std::span(rx).first(turn.rx_consumed));
    if (turn.shards_to_wake != 0 && options.bells != nullptr)
      options.bells->ring(turn.shards_to_wake);
    if (turn.events_ready || now >= application_due) {
      on_news();
      if (asked_to_call) application_due = now + application_interval;
    }

    const bool more = held == rx.size() && turn.rx_consumed > 0;
    std::shift_left(tx.begin(), tx.begin() + static_cast<std::ptrdiff_t>(lent),
                    static_cast<std::ptrdiff_t>(turn.tx_count));
    lent -= turn.tx_count;
    std::shift_left(rx.begin(), rx.begin() + static_cast<std::ptrdiff_t>(held),
                    static_cast<std::ptrdiff_t>(turn.rx_consumed));
    held -= turn.rx_consumed;

    const Instant due = std::min(turn.next_due, application_due);
    if (more || due <= now) continue;
    if (options.spin > Duration::zero()) {
      if (turn.rx_consumed + turn.tx_count + delivered + ops.size() > 0) busy_at = now;
      if (now - busy_at < options.spin) continue;
    }
    if (options.bells == nullptr) {
      transport.wait(due - now);
      continue;
    }
    options.bells->lie_down(options.shard);
    if (!shard.has_shard_messages()) transport.wait(due - now);
    options.bells->get_up(options.shard);
  }

  datagrams.release(std::span(rx).first(held));
  for (TxPacket& tx_buffer : std::span(tx).first(lent)) tx_buffer.bytes = 0;
  datagrams.send(std::span(tx).first(lent));
  transport.leave();
}

}  // namespace starling::io
