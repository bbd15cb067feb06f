// Inlined compare and copy for names and tags, which are usually so short that a libc call would
// dominate the cost. A string of n to 2n bytes is handled with two n-byte accesses, one at its
// start and one at its end, which may overlap.
//
// Both functions are correct for any length.
#pragma once

#include <cstring>

#include "wire/base/types.h"

namespace starling {

[[gnu::always_inline]] inline bool equal_short(Bytes one, Bytes other) {
  const std::size_t size = one.size();
  if (size != other.size()) return false;
  if (size < 8 || size > 32) return equal(one, other);
  const auto difference = [&](std::size_t at) {
    std::uint64_t of_one = 0, of_other = 0;
    std::memcpy(&of_one, one.data() + at, 8);
    std::memcpy(&of_other, other.data() + at, 8);
    return of_one ^ of_other;
  };
  const std::uint64_t ends = difference(0) | difference(size - 8);
  return (size <= 16 ? ends : ends | difference(8) | difference(size - 16)) == 0;
}

// `to` must hold `size` bytes and must not overlap `from`.
[[gnu::always_inline]] inline void copy_short(const void* from, std::size_t size, std::byte* to) {
  const auto* const bytes = static_cast<const std::byte*>(from);
  if (size >= 8 && size <= 16) {
    std::memcpy(to, bytes, 8);
    std::memcpy(to + size - 8, bytes + size - 8, 8);
  } else if (size > 16 && size <= 32) {
    std::memcpy(to, bytes, 16);
    std::memcpy(to + size - 16, bytes + size - 16, 16);
  } else if (size > 0) {
    std::memcpy(to, bytes, size);
  }
}

}  // namespace starling
