// PacketStore: a circular buffer of log packets, indexed by log and packet number.
//
// Packets of all logs are appended in arrival order, and the oldest are overwritten. The index is a
// hash table whose chains run from the newest packet to the oldest and hold positions that never
// wrap around. An overwritten packet therefore ends its chain and needs no removal. Memory is not
// touched until it is used. Owned by one shard.
#pragma once

#include <concepts>

#include "core/base/arena.h"
#include "core/base/time.h"
#include "wire/log_messages.h"

namespace starling {

// Identifies an entry of the LogTable. No two logs of a shard ever have the same key.
struct LogKey {
  std::uint32_t index = 0;
  std::uint32_t serial = 0;
  friend bool operator==(const LogKey&, const LogKey&) = default;
};

// The header of a stored packet. LogData describes the fields.
struct StoredPacket {
  LogKey log;
  LogPosition position;
  Instant appended_at{};  // on this node's clock
  std::uint16_t starts = 0, first_start = 0, size = 0;
  bool serf_copies = false;
  std::uint8_t hops = 0;  // 0 at the sender and after a repair
  std::uint16_t nonce = 0, previous_nonce = 0;
  std::uint64_t older = 0;  // position of the next packet in the chain; set by the store

  Bytes bytes() const { return {reinterpret_cast<const std::byte*>(this + 1), size}; }
  LogPosition end() const { return {position.packet + 1, position.event + starts}; }
};

class PacketStore {
 public:
  // `bytes` is the capacity. It must be at least twice the size of the largest packet.
  PacketStore(Arena& arena, std::size_t bytes);
  static std::size_t footprint(std::size_t bytes);

  // Stores a packet that is not in the store. First calls on_evict(const StoredPacket&) for each
  // packet that it overwrites, oldest first. `bytes` must not point into the store.
  template <std::invocable<const StoredPacket&> OnEvict>
  void put(const StoredPacket& header, Bytes bytes, OnEvict&& on_evict) {
    while (!has_space(bytes.size())) on_evict(evict());
    append(header, bytes);
  }
  // Returns true if a put() of `bytes` would overwrite a packet that satisfies `matches`.
  template <std::predicate<const StoredPacket&> Matches>
  bool would_evict(std::size_t bytes, Matches&& matches) const {
    for (PacketStore trial = *this; !trial.has_space(bytes);) {
      if (matches(trial.evict())) return true;
    }
    return false;
  }
  // Returns nullptr if the packet is not stored. The result is valid until the next put().
  const StoredPacket* find(LogKey log, std::uint64_t number) const;

 private:
  bool has_space(std::size_t bytes) const;
  const StoredPacket& evict();
  void append(const StoredPacket& header, Bytes bytes);
  std::uint64_t start_for(std::size_t bytes) const;
  const StoredPacket& at(std::uint64_t position) const;
  std::size_t chain_of(LogKey log, std::uint64_t number) const;

  MutableBytes memory_;
  std::span<std::uint64_t> chains_;
  // Positions start at the capacity, so that 0 is older than every packet.
  std::uint64_t oldest_, end_;
  std::uint64_t lap_end_ = 0;  // where the packets of the previous lap end
};

}  // namespace starling
