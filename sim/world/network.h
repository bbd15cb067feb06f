// The datagram network: latency, loss, duplication, reordering and corruption, with bounded memory.
//
// The world submits the shards' datagrams and pops those that are due. Datagrams due at the same
// instant arrive in the order sent. Every send consumes the same amount of randomness under any
// conditions, so disabling one fault does not change what happens to other datagrams.
//
// A corrupted datagram reaches the receiver only in an encrypted cluster. Otherwise it is dropped,
// as if by the UDP checksum. Owned by the world; single-threaded.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "core/base/time.h"
#include "sim/world/links.h"
#include "sim/world/node_id.h"
#include "sim/world/random.h"
#include "sim/world/report.h"
#include "wire/base/types.h"

namespace starling::sim {

// Probabilities per datagram, 0 to 1.
struct NetworkConditions {
  double loss = 0;
  double duplicate = 0;
  double reorder = 0;  // delayed by up to reorder_delay_max
  double corrupt = 0;  // one to three bits flipped
  Duration reorder_delay_max = std::chrono::milliseconds(200);
};

// A link of limited bandwidth with a drop-tail queue, which all packets that it carries share.
struct Bottleneck {
  std::function<bool(NodeId from, NodeId to)> carries;
  std::uint64_t bytes_per_second = 0;  // including IP and UDP headers; must not be 0
  std::size_t queue_bytes = 0;
  // If not zero, a loss-based TCP transfer shares the link. Once in each such period, it fills the
  // queue from a half to the whole.
  Duration competitor_period{};
  std::size_t mtu = SIZE_MAX;  // larger IP packets are dropped without an ICMP message
};

struct Datagram {
  Instant arrival{};
  std::uint64_t order = 0;
  NodeId from{};
  NodeId to{};
  Endpoint source;  // the sender's address at the time of sending
  std::vector<std::byte> bytes;
};

// The outcome of sending a datagram, for the trace.
enum class SendResult : std::uint8_t { sent, lost, blocked, misaddressed, overflow };

class Network {
 public:
  // `in_flight_max` bounds memory. Datagrams beyond it are dropped, as by a full switch.
  Network(const Links& links, Random random, bool deliver_corrupted, Report& report,
          std::size_t in_flight_max = 1u << 20);

  NetworkConditions& conditions() { return conditions_; }
  // A packet passes only the first bottleneck that carries it.
  void add_bottleneck(Bottleneck bottleneck) { queues_.push_back({std::move(bottleneck)}); }
  void clear_bottlenecks() { queues_.clear(); }
  // Returns when a packet with `bytes` of payload leaves its bottleneck, or nullopt if it is
  // dropped.
  std::optional<Instant> enqueue(Instant now, NodeId from, NodeId to, std::size_t bytes);

  SendResult send(Instant now, NodeId from, const Endpoint& to, Bytes bytes);
  // Delivers at the current instant if the link is open, ignoring the network conditions.
  SendResult send_immediately(Instant now, NodeId from, NodeId to, Bytes bytes) {
    return put(now, from, to, bytes, std::nullopt);
  }

  // Returns Instant::max() if nothing is in flight.
  Instant next_due() const;
  // Returns the next datagram due at or before `now`. Drops datagrams whose link has closed since
  // they were sent. The caller returns the bytes with recycle().
  std::optional<Datagram> pop_due(Instant now);
  void recycle(std::vector<std::byte>&& bytes);

  std::size_t in_flight() const { return heap_.size(); }

 private:
  struct Samples;
  struct Queue {
    Bottleneck link;
    Instant empty_at{};
  };
  SendResult put(Instant arrival, NodeId from, NodeId to, Bytes bytes,
                 std::optional<std::uint64_t> flip_bits);
  static void flip(MutableBytes bytes, std::uint64_t bits);

  const Links& links_;
  Random random_;
  bool deliver_corrupted_;
  Report& report_;
  std::size_t in_flight_max_;
  NetworkConditions conditions_;
  std::vector<Queue> queues_;
  std::uint64_t order_ = 0;
  std::vector<Datagram> heap_;
  std::vector<std::vector<std::byte>> spare_;
};

}  // namespace starling::sim
