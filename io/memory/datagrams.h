// MemoryDatagrams: the inbox of one memory port, and sending to the inboxes of others.
//
// Owned by MemoryTransport. The shard's thread calls it; put() is called by the sender's thread.
// All of it under the switchboard's lock.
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
  // Datagrams that wait beyond those the shard holds; what comes when it is full is lost.
  static constexpr std::size_t waiting_max = 16'384;

  static std::expected<std::unique_ptr<MemoryDatagrams>, std::string> create(
      const TransportOptions& options, Switchboard& switchboard, MemoryTransport& owner,
      TransportCounters& counters);

  std::size_t receive(std::span<RxPacket> burst) override;
  void release(std::span<const RxPacket> burst) override;
  std::size_t borrow(std::span<TxPacket> tx_buffers) override;
  void send(std::span<const TxPacket> filled) override;

  // Only while holding the lock.
  void put(const Endpoint& from, Bytes bytes);
  bool waiting() const { return arrived_ != taken_ && held_ < held_max_; }

 private:
  struct Arrival {
    Endpoint from;
    std::size_t slot = 0;
    std::size_t bytes = 0;
  };
  MemoryDatagrams(const TransportOptions& options, Switchboard& switchboard, MemoryTransport& owner,
                  SlotPool rx, SlotPool tx, TransportCounters& counters);

  Switchboard* switchboard_;
  MemoryTransport* owner_;
  TransportCounters* counters_;
  SlotPool rx_slots_;
  SlotPool tx_slots_;
  std::vector<Arrival> arrivals_;  // a ring: each entry holds one of the slots
  std::size_t arrived_ = 0;
  std::size_t taken_ = 0;
  std::size_t held_ = 0;
  std::size_t held_max_;
};

}  // namespace starling::io
