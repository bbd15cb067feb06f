// RingNetwork: an in-process network whose datagrams travel as mbufs through DPDK rings.
//
// Unlike MemoryNetwork, it takes no global lock per packet and copies nothing. Each transport has a
// lock-free receive ring, and the receiver reads the buffer that the sender filled. Streams are
// rare and use another kind of transport. A datagram is lost only if a ring is full or the pool is
// empty.
//
// Any thread may open transports. Each is used by its own shard's thread, which need not be an EAL
// thread, and may outlive this object.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "io/transport_factory.h"

namespace starling::io {

class RingBoard;

class RingNetwork {
 public:
  // Settings for create().
  struct Options {
    std::uint32_t transports_max = 16;  // maximum transports open at a time
    std::size_t waiting_max = 4'096;    // minimum capacity of each receive ring, in datagrams
    TransportOptions transport;         // the typical options of one transport; sizes the pool
  };
  // Returns EAL arguments that reserve enough memory for a network with `options`, without huge
  // pages.
  static std::string eal_arguments(const Options& options);
  // Creates the network and its mbuf pool. Starts EAL with eal_arguments() unless it is running;
  // see eal.h for the restriction on threads. `streams` opens the transports that carry the streams
  // and assign the addresses. The error holds EAL's messages, or the pool size that could not be
  // allocated.
  static std::expected<RingNetwork, std::string> create(const Options& options,
                                                        TransportFactory streams);

  // Opens a transport at `options.bind`; the caller owns it. Port 0 selects a free port. Returns an
  // error if the address is in use, `transports_max` transports are open, memory is short, or
  // `options.tx_buffer_bytes` exceeds the pool's buffer size.
  std::expected<std::unique_ptr<Transport>, std::string> open(const TransportOptions& options);

 private:
  RingNetwork(std::shared_ptr<RingBoard> board, std::size_t buffer_bytes, TransportFactory streams)
      : board_(std::move(board)), buffer_bytes_(buffer_bytes), streams_(std::move(streams)) {}

  std::shared_ptr<RingBoard> board_;
  std::size_t buffer_bytes_;  // payload capacity of one mbuf
  TransportFactory streams_;
};

}  // namespace starling::io
