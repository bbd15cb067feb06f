// UnackedReplies: the datagrams with acks and responses that their originator has not confirmed.
//
// Each is repeated until its receipt arrives or its query ends. Owned by one shard and called on
// its thread. Memory is not touched until it is used.
#pragma once

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"

namespace starling {

class UnackedReplies {
 public:
  static constexpr std::size_t datagrams_max = 256;

  struct Entry {
    std::uint32_t id = 0;  // QueryReplies::id
    NameHash originator{};
    Endpoint at;
    Instant deadline{};
    Duration interval{};  // before the first repetition; it then doubles
    std::uint32_t repeats = 0;
    Instant due{};
    std::uint64_t serial = 0;  // set by add()
    Bytes message;             // empty if the entry is free
  };

  UnackedReplies(Arena& arena, std::size_t message_bytes_max);
  static std::size_t footprint(std::size_t message_bytes_max);

  // Stores a copy of the entry and its message. Returns false if that has displaced the entry with
  // the most repetitions.
  bool add(const Entry& entry);
  // Also delays the later replies to that originator, which may be waiting in the same queue.
  // Returns the entry, which is valid until the next add(), or nullptr if none awaited this
  // receipt.
  const Entry* confirm(Instant now, std::uint32_t id);
  // Returns an entry to repeat now, and schedules its next repetition. Returns nullptr if none is
  // due. The result is valid until the next add().
  const Entry* take_due(Instant now);
  // Returns Instant::max() if no entry is left.
  Instant next_due() const;

 private:
  std::span<Entry> entries_;
  MutableBytes memory_;
  std::size_t touched_ = 0;
  std::uint64_t last_serial_ = 0;
};

}  // namespace starling
