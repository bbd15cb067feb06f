// UringTransport: datagrams and streams on one io_uring, with one system call per poll under load.
// Requires Linux 6.1 and a system that allows io_uring.
//
// Any thread may create it. The first thread that performs I/O or calls wait() becomes the owner of
// the ring, and no other thread may do so afterwards. io/transport.h documents the overrides.
#pragma once

#include <mutex>

#include "io/uring/datagrams.h"
#include "io/uring/streams.h"

namespace starling::io {

class UringTransport final : public Transport {
 public:
  // Creates the transport on `sockets`, from bind_sockets(). Moves from `sockets` only on success,
  // so that the caller can fall back to another transport. Returns an error if io_uring is
  // unavailable or a resource cannot be allocated.
  static std::expected<std::unique_ptr<UringTransport>, std::string> create(
      const TransportOptions& options, BoundSockets& sockets);
  // Calls leave() if the calling thread owns the ring.
  ~UringTransport() override;

  DatagramTransport& datagrams() override { return datagram_side_; }
  StreamTransport& streams() override { return stream_side_; }
  void wait(Duration at_most) override;
  void wake() override;
  Endpoint bound() const override { return sockets_.bound; }
  std::string_view name() const override { return "io_uring"; }
  const TransportCounters& counters() const override { return counters_; }
  TransportStats stats() const override;
  void leave() override;

  // Describes the sizes that the system's limits allowed, for the startup log: "256 submission
  // entries, 8192 completion entries, 512 receive buffers".
  std::string size_text() const;

 private:
  // Adapters that process the ring's completions around each call.
  class DatagramSide final : public DatagramTransport {
   public:
    explicit DatagramSide(UringTransport& transport) : transport_(&transport) {}
    std::size_t receive(std::span<RxPacket> burst) override;
    void release(std::span<const RxPacket> burst) override;
    std::size_t borrow(std::span<TxPacket> tx_buffers) override;
    void send(std::span<const TxPacket> filled) override;

   private:
    UringTransport* transport_;
  };
  class StreamSide final : public StreamTransport {
   public:
    explicit StreamSide(UringTransport& transport) : transport_(&transport) {}
    void submit(std::span<const StreamOp> ops) override;
    std::size_t deliver(Sink& sink) override;

   private:
    UringTransport* transport_;
  };

  UringTransport() : datagram_side_(*this), stream_side_(*this) {}
  void start();
  void arm_wake();
  // Refreshes the ring and dispatches each completion to its handler.
  void gather();
  void take_completions();

  TransportCounters counters_;
  BoundSockets sockets_;
  // Keeps leave() from closing the UDP socket during stats(). Also guards the final count.
  mutable std::mutex closing_;
  std::uint32_t final_socket_drops_ = 0;
  File wake_;
  std::uint64_t wakes_ = 0;  // target of the pending read of wake_
  bool woken_ = false;
  bool left_ = false;
  // Declared before ring_, so that the buffers are destroyed after the ring that refers to them.
  std::unique_ptr<UringDatagrams> datagrams_;
  std::unique_ptr<UringStreams> streams_;
  std::unique_ptr<Ring> ring_;
  DatagramSide datagram_side_;
  StreamSide stream_side_;
};

}  // namespace starling::io
