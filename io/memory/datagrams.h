// MemoryDatagrams: the datagram half of a MemoryTransport. Sending copies a datagram into the
// receiver's queue.
//
// Owned by MemoryTransport. The sender's thread calls put(), and the shard's thread calls the other
// functions. The switchboard's mutex guards the receive queue. io/transport.h documents the
// overrides.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "io/memory/switchboard.h"
#include "io/slot_pool.h"
#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

class MemoryDatagrams final : public DatagramTransport {
 public:
  // Queue capacity in datagrams, in addition to `receive_slots`. A full queue drops new datagrams.
  static constexpr std::size_t waiting_max = 16'384;

  // Allocates the buffers. `switchboard`, `transport` and `counters` must outlive the result.
  // Returns an error if the buffers cannot be mapped.
  static std::expected<std::unique_ptr<MemoryDatagrams>, std::string> create(
      const TransportOptions& options, Switchboard& switchboard, MemoryTransport& transport,
      TransportCounters& counters);

  std::size_t receive(std::span<RxPacket> burst) override;
  void release(std::span<const RxPacket> burst) override;
  std::size_t borrow(std::span<TxPacket> tx_buffers) override;
  void send(std::span<const TxPacket> filled) override;

  // Copies a datagram from `from` into the queue. Drops it if it is too large or the queue is full.
  // The caller must hold the switchboard's mutex.
  void put(const Endpoint& from, Bytes bytes);
  // Returns true if receive() would return a datagram. The caller must hold the switchboard's
  // mutex.
  bool waiting() const { return arrived_ != taken_ && held_ < held_max_; }

 private:
  struct Arrival {
    Endpoint from;
    std::size_t slot = 0;
    std::size_t bytes = 0;
  };
  MemoryDatagrams(const TransportOptions& options, Switchboard& switchboard,
                  MemoryTransport& transport, SlotPool rx, SlotPool tx,
                  TransportCounters& counters);

  Switchboard* switchboard_;
  MemoryTransport* transport_;
  TransportCounters* counters_;
  SlotPool rx_slots_;
  SlotPool tx_slots_;
  std::vector<Arrival> arrivals_;  // circular queue; each entry holds one receive slot
  std::size_t arrived_ = 0;
  std::size_t taken_ = 0;
  std::size_t held_ = 0;
  std::size_t held_max_;
};

}  // namespace starling::io
