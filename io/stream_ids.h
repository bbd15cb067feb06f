// StreamIds: maps a StreamId to its slot in a transport's stream table.
//
// The id of an accepted stream encodes the slot and a generation, so a late operation on a closed
// stream finds nothing. The shard chooses the ids of outbound streams. They are found by a linear
// scan, because the table is small and operations are rare.
//
// Owned by a transport. Not thread-safe. Does not allocate after construction.
#pragma once

#include <optional>
#include <vector>

#include "core/api/streams.h"
#include "wire/base/check.h"

namespace starling::io {

class StreamIds {
 public:
  // Creates a table of 1 to 65536 `slots`. Every `slot` argument below must be less than `slots`.
  explicit StreamIds(std::size_t slots) : entries_(slots) {
    CHECK(slots > 0 && slots <= slots_max);
  }

  // Assigns `slot` to the outbound stream `id`.
  void dialled(std::size_t slot, StreamId id) { entries_[slot] = {id, true, generation(slot)}; }
  // Assigns `slot` to an accepted stream and returns its new id. A slot's ids repeat after 32768
  // uses.
  StreamId accepted(std::size_t slot) {
    Entry& entry = entries_[slot];
    entry.generation = static_cast<std::uint16_t>((entry.generation + 1) % generations);
    entry.id = StreamId{stream_accepted_bit | std::uint32_t{entry.generation} << slot_bits |
                        static_cast<std::uint32_t>(slot)};
    entry.used = true;
    return entry.id;
  }
  // Invalidates the id of `slot`. The transport may keep using the slot while the closed stream
  // waits for the peer's FIN.
  void forget(std::size_t slot) { entries_[slot].used = false; }

  // Returns the slot of `id`, or nullopt if the id is unknown or was forgotten.
  std::optional<std::size_t> find(StreamId id) const {
    if (is_accepted(id)) {
      const std::size_t slot = static_cast<std::uint32_t>(id) & (slots_max - 1);
      if (slot < entries_.size() && entries_[slot].used && entries_[slot].id == id) return slot;
      return std::nullopt;
    }
    for (std::size_t slot = 0; slot < entries_.size(); ++slot) {
      if (entries_[slot].used && entries_[slot].id == id) return slot;
    }
    return std::nullopt;
  }

 private:
  static constexpr unsigned slot_bits = 16;
  static constexpr std::size_t slots_max = std::size_t{1} << slot_bits;
  static constexpr unsigned generations = 1u << 15;

  struct Entry {
    StreamId id{};
    bool used = false;
    std::uint16_t generation = 0;
  };
  std::uint16_t generation(std::size_t slot) const { return entries_[slot].generation; }

  std::vector<Entry> entries_;
};

}  // namespace starling::io
