// TransferProgress: when a transfer with each peer last advanced.
//
// Heartbeats wait in the same queue as data, so a member whose data or acks still arrive is slow,
// not dead (detector/quorum_probe.h). A cache that is keyed by endpoint, and shared by all shards.
// A collision only loses evidence.
#pragma once

#include <array>
#include <atomic>

#include "core/base/endpoint.h"
#include "core/base/hash.h"
#include "core/base/time.h"

namespace starling {

class TransferProgress {
 public:
  struct Entry {
    std::uint32_t peer = 0;       // see id_of()
    Instant at = Instant::min();  // rounded down to about a millisecond
  };
  // Returns a hash of 20 bits, which is equal on all nodes.
  static std::uint32_t id_of(const Endpoint& peer) {
    return static_cast<std::uint32_t>(hash_bytes(unmapped(peer.address).bytes(), peer.port) &
                                      id_mask);
  }

  // `queued` is true if the path has a queue. The stores pair with the load in read(), and guard no
  // other data.
  void record(Instant now, const Endpoint& peer, bool queued = false) {
    const std::uint32_t id = id_of(peer);
    const std::uint64_t word =
        (static_cast<std::uint64_t>(now.time_since_epoch().count()) & ~id_mask) | id;
    for (const std::size_t at : places(id)) words_[at].store(word, std::memory_order_relaxed);
    if (queued) queued_.store(word, std::memory_order_relaxed);
  }
  // Returns Instant::min() if no progress is known.
  Instant last(const Endpoint& peer) const {
    const std::uint32_t id = id_of(peer);
    for (const std::size_t at : places(id)) {
      if (const Entry entry = read(words_[at]); entry.peer == id) return entry.at;
    }
    return Instant::min();
  }
  // Returns the last progress on any path with a queue.
  Entry last_queued() const { return read(queued_); }

 private:
  static constexpr std::size_t size = 512;
  static constexpr std::uint64_t id_mask = 0xf'ffff;

  static std::array<std::size_t, 2> places(std::uint32_t id) {
    return {id % size, id / size % size};
  }
  static Entry read(const std::atomic<std::uint64_t>& shared) {
    const std::uint64_t word = shared.load(std::memory_order_relaxed);
    if (word == 0) return {};
    return {static_cast<std::uint32_t>(word & id_mask),
            Instant(Duration(static_cast<Duration::rep>(word & ~id_mask)))};
  }

  // The time in nanoseconds, with the id in its low bits.
  std::array<std::atomic<std::uint64_t>, size> words_{};
  std::atomic<std::uint64_t> queued_{0};
};

}  // namespace starling
