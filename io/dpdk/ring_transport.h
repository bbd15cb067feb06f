// RingTransport: one node's transport in a RingNetwork. Open one with RingNetwork::open().
//
// A received datagram is a view into the mbuf that its sender filled. The sender's address is
// stored in the mbuf's private area. Only the shard's thread uses the transport, but any thread may
// call wake(). io/transport.h documents the overrides.
#pragma once

#include <memory>
#include <unordered_map>

#include "io/dpdk/ring_board.h"
#include "io/transport_options.h"

namespace starling::io {

// The datagram half of a RingTransport.
class RingDatagrams final : public DatagramTransport {
 public:
  // Receives from `inbox` and sends with the source address `bound`. `counters` must outlive this
  // object.
  RingDatagrams(const TransportOptions& options, std::shared_ptr<RingBoard> board,
                std::shared_ptr<RingInbox> inbox, const Endpoint& bound,
                TransportCounters& counters)
      : receive_slots_(options.receive_slots),
        send_slots_(options.send_slots),
        buffer_bytes_(options.tx_buffer_bytes),
        datagram_bytes_max_(options.datagram_bytes_max),
        board_(std::move(board)),
        inbox_(std::move(inbox)),
        bound_(bound),
        counters_(&counters) {}

  // Returns the size of the private area that each mbuf needs for the sender's address.
  static std::size_t private_bytes();

  std::size_t receive(std::span<RxPacket> burst) override;
  void release(std::span<const RxPacket> burst) override;
  std::size_t borrow(std::span<TxPacket> tx_buffers) override;
  void send(std::span<const TxPacket> filled) override;

  // Returns true if the ring holds a datagram and a receive slot is free.
  bool waiting() const;

 private:
  struct Hash {
    std::size_t operator()(const Endpoint& endpoint) const;
  };
  // Returns the inbox for `to`, or nullptr if no transport is bound there.
  RingInbox* inbox_of(const Endpoint& to);

  std::size_t receive_slots_, send_slots_, buffer_bytes_, datagram_bytes_max_;
  std::shared_ptr<RingBoard> board_;
  std::shared_ptr<RingInbox> inbox_;
  Endpoint bound_;
  TransportCounters* counters_;
  std::size_t held_ = 0, lent_ = 0;
  // Cache of destination inboxes, with one entry per peer that this transport has sent to.
  std::unordered_map<Endpoint, std::shared_ptr<RingInbox>, Hash> known_;
};

class RingTransport final : public Transport {
 public:
  // Takes ownership of `streams`, the transport that carries the streams and provides the local
  // address. Its datagram half is unused. `inbox` must be registered in `board` under that address.
  RingTransport(const TransportOptions& options, std::shared_ptr<RingBoard> board,
                std::shared_ptr<RingInbox> inbox, std::unique_ptr<Transport> streams);
  // Closes the inbox and unregisters the address.
  ~RingTransport() override;

  DatagramTransport& datagrams() override { return datagrams_; }
  StreamTransport& streams() override { return streams_->streams(); }
  void wait(Duration at_most) override;
  void wake() override { streams_->wake(); }
  Endpoint bound() const override { return streams_->bound(); }
  std::string_view name() const override { return "rings"; }
  const TransportCounters& counters() const override { return counters_; }

 private:
  std::unique_ptr<Transport> streams_;
  std::shared_ptr<RingBoard> board_;
  std::shared_ptr<RingInbox> inbox_;
  TransportCounters counters_;
  RingDatagrams datagrams_;
};

}  // namespace starling::io
