// Transport: the interface between a shard and an I/O backend (io_uring, sockets or DPDK).
// The backend is selected at run time; see open.h. run_shard() in thread/run_shard.h shows the
// calling sequence.
//
// Any thread may open a transport. After that only one thread, the shard's, may use it, except
// where a function states otherwise. Only wait() blocks on the network. Calls handle a burst of
// packets each, so the cost of virtual dispatch is not measurable.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "core/api/packets.h"
#include "core/api/streams.h"
#include "core/base/time.h"

namespace starling::io {

// Totals since the transport was opened. The shard's thread writes them and any thread may read
// them. Each counter is atomic on its own; several reads do not form a consistent snapshot.
struct TransportCounters {
  std::atomic<std::uint64_t> datagrams_received = 0;     // returned by receive()
  std::atomic<std::uint64_t> datagrams_sent = 0;         // accepted by the kernel or device
  std::atomic<std::uint64_t> datagrams_too_large = 0;    // dropped on receipt as oversized
  std::atomic<std::uint64_t> datagrams_send_failed = 0;  // dropped: buffer full or no route
  std::atomic<std::uint64_t> frames_damaged = 0;         // dropped by DPDK: bad length or checksum
  // Sent datagrams that shared one send with others (UDP GSO; see segmentation.h).
  std::atomic<std::uint64_t> datagrams_grouped = 0;
  // Grouped sends that the kernel rejected. Their datagrams were then sent individually.
  std::atomic<std::uint64_t> groups_refused = 0;
  std::atomic<std::uint64_t> receive_pauses = 0;    // times that no receive buffer was free
  std::atomic<std::uint64_t> streams_accepted = 0;  // inbound connections accepted
  std::atomic<std::uint64_t> streams_dialled = 0;   // outbound connections attempted
  std::atomic<std::uint64_t> accept_failed = 0;     // accepts that failed for lack of resources
};

// Adds `by` to `counter`. The counter must have a single writer, so no atomic read-modify-write is
// needed. Relaxed ordering suffices because a counter publishes no other data.
inline void count(std::atomic<std::uint64_t>& counter, std::uint64_t by = 1) {
  counter.store(counter.load(std::memory_order_relaxed) + by, std::memory_order_relaxed);
}

// The losses and the link state of a transport, including the values that the kernel and the device
// keep. The numbers are totals since the transport was opened. Only shard 0 reports a device that
// the shards share, so the values of a node's transports can be added.
struct TransportStats {
  std::uint64_t send_failed = 0;     // TransportCounters::datagrams_send_failed
  std::uint64_t too_large = 0;       // TransportCounters::datagrams_too_large
  std::uint64_t damaged = 0;         // TransportCounters::frames_damaged
  std::uint64_t receive_pauses = 0;  // TransportCounters::receive_pauses
  std::uint64_t accept_failed = 0;   // TransportCounters::accept_failed
  std::uint64_t socket_drops = 0;    // see socket_drops() in bind.h
  // The remaining fields apply only to DPDK.
  std::uint64_t device_missed = 0;     // frames dropped because a receive queue was full
  std::uint64_t device_no_buffer = 0;  // failed allocations of a receive buffer
  std::uint64_t device_rx_errors = 0;
  std::uint64_t device_tx_errors = 0;
  std::uint64_t forward_failed = 0;   // frames dropped between shard 0, the device and the TAP
  std::uint64_t kernel_sent = 0;      // datagrams sent through the kernel's socket
  std::uint64_t kernel_received = 0;  // datagrams received through the kernel's socket
  bool link_up = true;
};

// The UDP half of a transport. The transport owns all packet buffers and lends them to the caller.
class DatagramTransport {
 public:
  virtual ~DatagramTransport() = default;
  // Stores received datagrams at the front of `burst` and returns their number, which is 0 if none
  // is available. Each packet's bytes stay valid until it is passed to release(). The caller can
  // hold about TransportOptions::receive_slots packets, or more if they arrive in runs; receiving
  // pauses until it releases some.
  virtual std::size_t receive(std::span<RxPacket> burst) = 0;
  // Returns false if the latest Transport::wait() or StreamTransport::deliver() found no datagram,
  // so that the caller can skip receive(). Makes no system call.
  virtual bool may_receive() const { return true; }
  // Returns the buffers of packets from receive(). Release each packet once, in any order, with its
  // `user_data` unchanged.
  virtual void release(std::span<const RxPacket> burst) = 0;
  // Stores empty transmit buffers at the front of `tx_buffers` and returns their number. Each holds
  // at least TransportOptions::tx_buffer_bytes, and at most `send_slots` are lent at a time. A
  // buffer stays valid until it is passed to send() or the transport is destroyed.
  virtual std::size_t borrow(std::span<TxPacket> tx_buffers) = 0;
  // Sends packets from borrow() and takes their buffers back. The caller sets `to` and `bytes`,
  // which must not exceed the buffer's size, and leaves `user_data` unchanged. A packet with
  // `bytes` == 0 is taken back unsent. A packet that cannot be sent is dropped and counted in
  // `datagrams_send_failed`.
  //
  // All packets are handed to the kernel or device before the call returns, except that the DPDK
  // transport may queue them briefly, for example until the next hop is resolved.
  virtual void send(std::span<const TxPacket> filled) = 0;
};

// The TCP half of a transport. core/api/streams.h defines the operations, the events and the life
// cycle of a stream.
class StreamTransport {
 public:
  virtual ~StreamTransport() = default;
  // Starts `ops` in order. Results and errors arrive as events from deliver(); a connect beyond
  // TransportOptions::streams_max fails with ENOBUFS. An operation on a stream that has ended is
  // ignored. The bytes of a write must stay valid until the stream's `written` or `failed` event,
  // or until the caller closes the stream. Must not be called from Sink::on_event().
  virtual void submit(std::span<const StreamOp> ops) = 0;
  // The receiver of the events from deliver().
  class Sink {
   public:
    virtual ~Sink() = default;
    // Handles one event, on the thread that called deliver(). `event.bytes` is valid only during
    // the call.
    virtual void on_event(const StreamEvent& event) = 0;
    // Returning true delays the `closed` event of `stream`; see Shard::owes_response().
    virtual bool owes_response(StreamId /*stream*/) { return false; }
  };
  // Calls `sink.on_event()` for each pending event and returns the number of events. Each call
  // delivers at most one `readable` chunk per stream. This provides backpressure: further input
  // stays in the kernel's socket buffer.
  virtual std::size_t deliver(Sink& sink) = 0;
};

// All I/O of one shard. Datagrams and streams are opened together so that one wait() covers both.
class Transport {
 public:
  virtual ~Transport() = default;
  // Returns the UDP half. The reference is valid as long as the transport.
  virtual DatagramTransport& datagrams() = 0;
  // Returns the TCP half. The reference is valid as long as the transport.
  virtual StreamTransport& streams() = 0;
  // Blocks until a datagram or stream event is ready, wake() is called, or `at_most` has elapsed.
  // May return early. Does not block if `at_most` is zero or negative. Duration::max() is allowed.
  virtual void wait(Duration at_most) = 0;
  // Makes the current wait() return, or the next one if none is in progress. Thread-safe.
  virtual void wake() = 0;
  // Returns the local address and port. If port 0 was requested, this is the port that was
  // assigned.
  virtual Endpoint bound() const = 0;
  // Returns the name of the backend for logs and statistics: "io_uring", "sockets" or "dpdk".
  // The string is static.
  virtual std::string_view name() const = 0;
  // Returns the live counters, valid as long as the transport. Thread-safe.
  virtual const TransportCounters& counters() const = 0;
  // Returns the current losses and link state. Thread-safe. Queries the kernel or the device, so do
  // not call it from the packet loop.
  virtual TransportStats stats() const {
    const TransportCounters& live = counters();
    // The loads pair with the store in count().
    return {.send_failed = live.datagrams_send_failed,
            .too_large = live.datagrams_too_large,
            .damaged = live.frames_damaged,
            .receive_pauses = live.receive_pauses,
            .accept_failed = live.accept_failed};
  }
  // Returns the kernel's number of the NUMA node that the transport's device is attached to, or
  // nullopt if there is no device or the node is unknown. Thread-safe.
  virtual std::optional<unsigned> numa_node() const { return std::nullopt; }
  // Releases the resources that only the shard's thread can release. It must be that thread's last
  // call on the transport. Afterwards only thread-safe functions and the destructor may be called,
  // from any thread. The call is optional, but without it the kernel may keep the address bound for
  // some milliseconds after destruction. It is unrelated to leaving the cluster.
  virtual void leave() {}
};

}  // namespace starling::io
