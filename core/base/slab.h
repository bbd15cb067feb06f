// Slab allocates variable-length byte strings (names, metadata, queued messages) from one fixed
// region.
//
// There are 25 size classes: the powers of two from 16 to 65536 bytes, and the midpoints between
// them. Blocks are carved from the region on demand, and a released block goes to the free list of
// its class. A string uses the smallest class that holds it and its 4-byte header. If that class
// has no free block and the region is used up, the string takes a free block of a larger class.
// If there is none and the slab is empty, the region is carved again.
// Owned by one shard and used only on its thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "core/base/arena.h"
#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling {

// A handle to a stored string. The length is in the block header.
enum class SlabRef : std::uint32_t { none = 0 };

class Slab {
 public:
  static constexpr std::size_t header_bytes = 4;
  static constexpr std::size_t bytes_max = 65536 - header_bytes;  // of one string
  static constexpr std::size_t classes = 25;

  // `bytes` is the total capacity for blocks, at most 32 GiB.
  Slab(Arena& arena, std::size_t bytes);
  static std::size_t footprint(std::size_t bytes);

  // Stores a copy of `bytes`. Returns SlabRef::none if the slab is full or the string exceeds
  // bytes_max.
  SlabRef put(Bytes bytes);
  // Like put(), but leaves the string uninitialized. The caller fills it through edit().
  SlabRef reserve(std::size_t string_bytes);
  // The result is valid until release(ref).
  Bytes get(SlabRef ref) const {
    DCHECK(ref != SlabRef::none);
    const Header header = header_of(block(ref));
    DCHECK(is_live(header));
    return {block(ref) + header_bytes, length_of(header)};
  }
  MutableBytes edit(SlabRef ref) {
    const Bytes string = get(ref);
    return memory_.subspan(static_cast<std::size_t>(string.data() - memory_.data()), string.size());
  }
  void release(SlabRef ref);
  // Discards the free blocks, so that the slab no longer depends on the contents of its memory.
  // Requires used_bytes() == 0.
  void reset();
  void prefetch(SlabRef ref) const { __builtin_prefetch(block(ref)); }

  // Returns the total size of the blocks in use, including headers and rounding.
  std::size_t used_bytes() const { return used_bytes_; }
  // Returns the block size for a string of this length.
  static std::size_t block_bytes(std::size_t string_bytes);

 private:
  static constexpr std::size_t unit_bytes = 8;
  // Precedes each string and holds its length, its size class and a live bit. It is a single word
  // to avoid store-forwarding stalls.
  using Header = std::uint32_t;
  static_assert(sizeof(Header) == header_bytes);
  static constexpr Header length_mask = 0xffff, live_bit = 1u << 24;
  static constexpr int class_shift = 16;
  static constexpr std::size_t length_of(Header header) { return header & length_mask; }
  static constexpr std::size_t class_of(Header header) { return header >> class_shift & 0xff; }
  static constexpr bool is_live(Header header) { return (header & live_bit) != 0; }
  static Header header_of(const std::byte* block) {
    Header header = 0;
    std::memcpy(&header, block, sizeof header);
    return header;
  }

  const std::byte* block(SlabRef ref) const {
    return memory_.data() + std::size_t{static_cast<std::uint32_t>(ref)} * unit_bytes;
  }
  SlabRef take_block(std::size_t size_class);

  MutableBytes memory_;
  std::size_t carved_bytes_;
  std::size_t used_bytes_ = 0;
  std::array<SlabRef, classes> free_{};
};

}  // namespace starling
