// Counts the datagrams of each node, and finds the peak over all sliding windows of one second.
//
// Owned by a matrix cluster; single-threaded.
#pragma once

#include <deque>
#include <vector>

#include "core/base/time.h"
#include "sim/world/node_id.h"
#include "wire/envelope.h"

namespace starling::sim::matrix {

enum class Direction : std::uint8_t { sent, received };

class Traffic {
 public:
  explicit Traffic(std::size_t nodes);
  Traffic(const Traffic&) = delete;
  Traffic& operator=(const Traffic&) = delete;

  // Counts a datagram that `node` sent or received. It must be unencrypted and have no label. `now`
  // must not decrease between calls.
  void add(Instant now, NodeId node, Direction direction, Bytes datagram);

  std::uint64_t sent() const { return sent_; }
  // Return the peak of the busiest node in its busier direction: of all datagrams, and of those
  // with a ping, indirect ping, ack or nack.
  std::uint64_t peak() const { return all_.peak; }
  std::uint64_t probe_peak() const { return probes_.peak; }

 private:
  struct Window {
    void add(Instant now, std::size_t counter);

    std::vector<std::uint64_t> counts;  // by node, then by direction
    std::deque<std::pair<Instant, std::size_t>> datagrams;
    std::uint64_t peak = 0;
  };
  bool is_probe(Bytes datagram);

  Window all_;
  Window probes_;
  std::uint64_t sent_ = 0;
  Cipher cipher_;
  std::vector<std::byte> workspace_;
  EnvelopeDecoder decoder_;
  std::vector<Bytes> parts_;
};

}  // namespace starling::sim::matrix
