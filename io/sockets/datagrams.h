// SocketDatagrams: UDP with recvmmsg and sendmmsg, one batch per system call. Consecutive datagrams
// of equal size to one peer (a run) are sent and received as one message; see segmentation.h and
// receive_queue.h.
//
// Owned by SocketTransport and used only by the shard's thread. Never blocks. io/transport.h
// documents the overrides.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>

#include "io/bind.h"
#include "io/receive_queue.h"
#include "io/segmentation.h"
#include "io/slot_pool.h"
#include "io/transport.h"

namespace starling::io {

class SocketDatagrams final : public DatagramTransport {
 public:
  // Maximum messages per system call. Measured: larger batches do not lower the cost per datagram.
  static constexpr std::size_t batch_max = 64;

  // Takes ownership of `socket`, a bound UDP socket of `family` (AF_INET or AF_INET6). `counters`
  // must outlive the result. Returns an error if the buffers cannot be mapped.
  static std::expected<std::unique_ptr<SocketDatagrams>, std::string> create(
      const TransportOptions& options, File socket, int family, TransportCounters& counters);

  std::size_t receive(std::span<RxPacket> burst) override;
  bool may_receive() const override { return readable_ || received(); }
  void release(std::span<const RxPacket> burst) override;
  std::size_t borrow(std::span<TxPacket> tx_buffers) override;
  void send(std::span<const TxPacket> filled) override;

  // Returns true if datagrams that were read from the socket are waiting for receive().
  bool received() const { return !queue_.empty(); }
  // Records whether epoll reported the socket as readable.
  void set_readable(bool readable) { readable_ = readable; }
  // Returns the socket, which this object still owns, for registration with epoll.
  int descriptor() const { return socket_.descriptor(); }

 private:
  // Maximum datagrams per sendmmsg.
  static constexpr std::size_t vectors_max = 4 * Segmentation::segments_max;
  struct alignas(cmsghdr) Control {
    std::array<std::byte, gro_control_bytes> bytes;
  };

  SocketDatagrams(File socket, int family, Zone zone, SlotPool rx, SlotPool tx,
                  TransportCounters& counters);
  // Reads up to `messages_max` messages into the queue. Returns false if the socket may be empty or
  // no slot is free.
  bool receive_batch(std::size_t messages_max);
  // Sends the prepared messages. A run that the kernel rejects is resent as single datagrams.
  void send_batch();
  void send_alone(const msghdr& run);

  File socket_;
  int family_;
  Zone zone_;
  SlotPool rx_slots_;
  SlotPool tx_slots_;
  TransportCounters* counters_;
  std::array<mmsghdr, batch_max> headers_{};
  std::array<iovec, vectors_max> vectors_{};
  std::array<SocketAddress, batch_max> addresses_{};
  std::array<Control, batch_max> controls_{};
  ReceiveQueue queue_;
  bool readable_ = false;
  // Send state. A message holds one or more datagrams, each with its own iovec.
  Segmentation segmentation_;
  std::array<SegmentHeader, batch_max> segment_headers_{};
  std::size_t messages_ = 0;
  std::size_t datagrams_ = 0;
};

}  // namespace starling::io
