// UringDatagrams: UDP with one multishot receive into a buffer ring, and batched sends.
//
// A multishot receive is submitted once and then produces one completion per datagram or run
// (receive_queue.h), without further system calls. Sends use MSG_DONTWAIT, so the kernel is done
// with their buffers when submit() returns. Only failed sends produce a completion. Consecutive
// datagrams of equal size to one peer (a run) are one send; see segmentation.h. Zero-copy is not
// used: measurements show that it is slower at the size of a gossip packet.
//
// Owned by UringTransport and used only by the shard's thread.
#pragma once

#include <sys/socket.h>

#include <array>
#include <vector>

#include "io/bind.h"
#include "io/receive_queue.h"
#include "io/segmentation.h"
#include "io/slot_pool.h"
#include "io/transport.h"
#include "io/uring/buffer_ring.h"

namespace starling::io {

class UringDatagrams {
 public:
  static constexpr std::uint16_t buffer_group = 0;  // id of the receive buffer group
  static constexpr int registered_file = 0;         // the UDP socket's fixed-file index in the ring

  // Allocates the buffers. `family` is the address family of the socket, which the caller registers
  // with `ring`. `ring` and `counters` are not owned. Returns an error if the buffers cannot be
  // mapped or registered.
  static std::expected<std::unique_ptr<UringDatagrams>, std::string> create(
      const TransportOptions& options, Ring& ring, int family, TransportCounters& counters);

  // These implement DatagramTransport. The caller processes the ring's completions before
  // receive().
  std::size_t receive(std::span<RxPacket> burst);
  void release(std::span<const RxPacket> burst);
  std::size_t borrow(std::span<TxPacket> tx_buffers);
  // Submits all packets. The caller then processes the completions, which report the failures, and
  // calls finish_send().
  void send(std::span<const TxPacket> filled);
  // Resubmits the packets of rejected runs individually and takes back all buffers. `filled` must
  // be the span given to send(). Returns true if it resubmitted anything; the caller then processes
  // the completions again.
  bool finish_send(std::span<const TxPacket> filled);
  // Updates the send counters. Call it after all completions of a send() have been processed.
  void count_sent();

  // Prepares the multishot receive. The caller submits the ring.
  void arm();
  // Returns true if the receive has ended and a buffer is free, so arm() should be called.
  bool needs_arming() const { return !armed_ && buffers_.available(); }
  // Handlers for completions of the kinds `receive`, `send` and `send_run`, in that order.
  void on_received(int result, unsigned flags);
  void on_send_failed() { ++failed_; }
  void on_run_failed(RingTag tag, int result);
  // Returns true if datagrams are waiting for receive().
  bool received() const { return !queue_.empty(); }
  // Returns the number of receive buffers.
  std::size_t buffers() const { return buffers_.buffers(); }

 private:
  // Maximum sends per submission. The address and the iovecs of each send must stay valid until the
  // submission is made.
  static constexpr std::size_t batch_max = 64;
  static constexpr std::size_t vectors_max = 4 * batch_max;
  struct Run {
    std::uint32_t first;  // index of the run's first packet in the current send()
    std::uint32_t packets;
    bool refused;
  };

  UringDatagrams(const TransportOptions& options, Ring& ring, int family, BufferRing buffers,
                 SlotPool tx, TransportCounters& counters);
  void prepare_send(const TxPacket& packet);
  void prepare_run(std::span<const TxPacket> packets, std::size_t first);
  void submit_batch();

  Ring* ring_;
  int family_;
  Zone zone_;
  BufferRing buffers_;
  SlotPool tx_slots_;
  TransportCounters* counters_;
  msghdr receive_header_{};
  bool armed_ = false;
  ReceiveQueue queue_;
  // State of the current send(). The counts are in datagrams.
  std::uint32_t send_serial_ = 0;
  std::size_t submitted_ = 0;
  std::size_t failed_ = 0;
  std::vector<Run> runs_;
  bool any_refused_ = false;
  int refusal_ = 0;
  Segmentation segmentation_;
  // State of the submission that is being prepared.
  std::size_t in_batch_ = 0;
  std::size_t vectors_used_ = 0;
  std::array<SocketAddress, batch_max> addresses_{};
  std::array<msghdr, batch_max> messages_{};
  std::array<SegmentHeader, batch_max> segment_headers_{};
  std::array<iovec, vectors_max> vectors_{};
};

}  // namespace starling::io
