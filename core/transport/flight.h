// Flight: the unacked packets of one stream, with loss detection and probes after RFC 9002.
// Arrivals: the receiver's record of that stream, from which it makes acks.
//
// The stream's owner keeps the content, and identifies it by increasing numbers. To send, it calls
// detect_losses(), sends lost and then new packets while send_time() permits, and sends a probe if
// one is due. A probe is small, so that its ack reveals the loss of large packets. Sans-I/O,
// single-threaded, and without allocation.
#pragma once

#include <bitset>
#include <span>

#include "core/transport/path.h"
#include "wire/transport_ack.h"

namespace starling {

struct SentPacket {
  std::uint64_t number = 0, transmission = 0;
  Instant sent_at{};
  std::uint32_t bytes = 0;
  std::uint32_t next = 0;  // the index in the pool plus one; 0 ends a list
};

// The memory of any number of flights. Entries are not touched until they are used.
struct SentPool {
  std::span<SentPacket> entries;  // the owner may replace them with a longer copy
  std::uint32_t size = 0, touched = 0, free = 0;

  bool full() const { return size == entries.size(); }
};

class Flight {
 public:
  Flight() = default;
  // `pool` must outlive the flight. Call clear() before discarding a flight whose pool stays.
  explicit Flight(SentPool& pool) : pool_(&pool) {}
  void clear(Path& path);

  // True if no packet is in flight or waits to be resent.
  bool empty() const { return sent_.first == 0 && lost_.first == 0; }
  // Returns the lowest number among those packets, or UINT64_MAX. Visits all of them.
  std::uint64_t lowest() const;
  // True once the receiver has acked a packet or a probe.
  bool has_ack() const { return largest_acked_ > 0; }
  // Since when packets have been outstanding without an ack for any; otherwise Instant::max().
  Instant waiting_since() const { return empty() ? Instant::max() : progress_at_; }

  struct Stamp {
    std::uint64_t transmission = 0;
    bool wants_ack = false;
  };
  Instant send_time(const Path& path) const { return path.send_time(in_flight_); }
  // Records a new packet, which needs space in the pool, or the retransmission of next_lost().
  // `ends_burst` requests an ack in any case.
  Stamp on_sent(Instant now, Path& path, std::uint64_t number, std::size_t bytes, bool ends_burst);
  // Records a datagram that requests an ack, and is never resent.
  Stamp on_probe(Instant now);
  // Returns when a probe is due, or Instant::max(). See Path::timeout() for `estimate`.
  Instant probe_time(const Path& path, Duration estimate) const;

  // Returns the lowest packet to resend, or nullptr. It is valid until the flight changes.
  const SentPacket* next_lost() const { return lost_.first == 0 ? nullptr : &at(lost_.first); }
  void drop_lost() { free(unlink(lost_, 0)); }
  // Queues a packet as if it had been lost. Needs space in the pool.
  void add_lost(Instant now, std::uint64_t number);

  // The receiver also has all numbers below `complete`. Returns true if a packet is newly acked.
  // Ignores an ack for a transmission that was never sent.
  bool on_ack(Instant now, Path& path, const TransportAck& ack, std::uint64_t complete);
  // Returns when to call it again.
  Instant detect_losses(Instant now, Path& path);

 private:
  struct List {
    std::uint32_t first = 0, last = 0;
  };
  SentPacket& at(std::uint32_t entry) const { return pool_->entries[entry - 1]; }
  std::uint32_t allocate(Instant now);
  void free(std::uint32_t entry);
  void append(List& list, std::uint32_t entry);
  std::uint32_t insert_lost(std::uint32_t entry, std::uint32_t hint);
  std::uint32_t unlink(List& list, std::uint32_t previous);

  SentPool* pool_ = nullptr;
  List sent_, lost_;
  std::uint32_t in_flight_ = 0;
  std::uint32_t probes_ = 0;  // since the last progress
  // Transmissions.
  std::uint64_t last_sent_ = 0, last_asked_ = 0, last_lost_ = 0, largest_acked_ = 0;
  Instant asked_at_ = Instant::min(), progress_at_{};
};

class Arrivals {
 public:
  // Returns false if the transmission is out of order, and should be acked at once.
  bool add(std::uint64_t transmission);
  // The result points into `buffer`.
  using Buffer = std::array<std::byte, TransportAck::span / 8>;
  TransportAck ack(Buffer& buffer) const;

 private:
  std::uint64_t largest_ = 0;
  std::bitset<TransportAck::span> missing_;  // by transmission, modulo its size
};

// The likely causes of a stalled transfer, for warnings.
inline constexpr std::string_view
    stall_without_acks =
        "the peer sends no acks; check that it runs, that UDP passes both ways, and the link's "
        "load",
    stall_in_queue = "round trips had grown before the stall; check the link's rate and load",
    stall_with_acks = "the peer acks probes but no data; check the path's MTU and packet loss";
// `acks_probes`: the peer has responded during the stall.
inline std::string_view stall_cause(const Path& path, bool acks_probes) {
  if (path.is_above_ceiling()) return stall_in_queue;
  return acks_probes ? stall_with_acks : stall_without_acks;
}

}  // namespace starling
