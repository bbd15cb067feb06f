// ReceiveQueue: splits filled receive buffers into datagrams, in order of arrival.
//
// With UDP generic receive offload (GRO, UDP_GRO), the kernel puts a whole run (segmentation.h) in
// one buffer and reports its segment size in a control message. The queue counts the unreleased
// datagrams of each buffer. Does not allocate after construction.
//
// Owned by a transport and used only by its shard's thread.
#pragma once

#include <sys/socket.h>

#include <span>
#include <vector>

#include "core/api/packets.h"

namespace starling::io {

// Space for the UDP_GRO control message of one receive.
inline constexpr std::size_t gro_control_bytes = CMSG_SPACE(sizeof(int));

// Enables UDP_GRO on `socket` if buffers of `buffer_bytes` can hold any run. Otherwise, or if the
// kernel rejects the option, each buffer receives one datagram.
void enable_gro(int socket, std::size_t buffer_bytes);
// Returns the segment size in the control data of a receive, or 0 for a single datagram.
std::size_t gro_segment_bytes(Bytes control);

class ReceiveQueue {
 public:
  struct Arrival {
    Endpoint from;
    std::uint32_t buffer = 0;         // index of the buffer that holds `payload`
    std::uint32_t segment_bytes = 0;  // size of each datagram but the last; 0 for a single one
    Bytes payload;
  };

  // Buffer indexes must be less than `buffers`.
  explicit ReceiveQueue(std::size_t buffers) : arrivals_(buffers), unreleased_(buffers) {}

  // Appends a filled buffer, which must not be in use.
  void push(const Arrival& arrival);
  // Returns true if no datagram is waiting for take().
  bool empty() const { return waiting_ == 0; }
  // Moves the oldest datagrams to the front of `burst` and returns their number. Each packet's
  // `user_data` is the index of its buffer.
  std::size_t take(std::span<RxPacket> burst);
  // Releases a packet from take(). Returns true if its buffer is no longer in use.
  bool release(const RxPacket& packet);

 private:
  std::vector<Arrival> arrivals_;          // circular
  std::vector<std::uint32_t> unreleased_;  // datagrams by buffer, including those not yet taken
  std::size_t first_ = 0, waiting_ = 0;
};

}  // namespace starling::io
