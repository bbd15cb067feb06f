// A small bump allocator for decoded fields that are not contiguous in the input.
//
// Go peers accept a byte field sent as a msgpack array of small integers, and decoding that form
// needs a copy. A Scratch must outlive the messages decoded with it. It is a stack value used by
// one thread. Its inline storage is not touched until a sender uses the array form.
#pragma once

#include "wire/base/types.h"

namespace starling {

class Scratch {
 public:
  // 1 KiB holds every legitimate field.
  static constexpr std::size_t bytes_max = 1024;

  std::size_t left() const { return bytes_max - used_; }
  // Allocates `count` bytes. Returns an empty span if fewer are left.
  MutableBytes take(std::size_t count) {
    if (count > left()) return {};
    const MutableBytes taken = MutableBytes(buffer_).subspan(used_, count);
    used_ += count;
    return taken;
  }
  void reset() { used_ = 0; }

 private:
  // Deliberately uninitialized: clearing it would cost more than decoding a ping.
  std::array<std::byte, bytes_max> buffer_;
  std::size_t used_ = 0;
};

}  // namespace starling
