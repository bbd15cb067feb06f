// MappedMemory: the move-only owner of an anonymous, zero-filled memory mapping.
//
// Used for large blocks that are allocated once, such as packet buffers and an engine's arena. A
// page takes physical memory only after it is touched. Any thread may own the object, but it is not
// thread-safe.
#pragma once

#include <expected>
#include <string>

#include "wire/base/types.h"

namespace starling::io {

class MappedMemory {
 public:
  struct Options {
    std::size_t bytes = 0;    // size of the block; must be greater than 0
    bool huge_pages = false;  // request transparent huge pages, or decline them; best effort
  };

  // Maps a page-aligned, writable block. The error gives the requested size and the cause.
  static std::expected<MappedMemory, std::string> map(Options options);

  // Creates an empty object that holds no mapping.
  MappedMemory() = default;
  ~MappedMemory() { unmap(); }
  // Moving leaves `other` empty and does not change the address of the block.
  MappedMemory(MappedMemory&& other) noexcept;
  MappedMemory& operator=(MappedMemory&& other) noexcept;

  // Returns the whole block. The span is valid until the block's owner is destroyed or assigned to.
  MutableBytes bytes() { return {data_, bytes_}; }

  // Returns the pages that are entirely within `part` to the kernel (MADV_DONTNEED). `part` must be
  // inside a mapped block. The released pages remain usable and read as zeros; partial pages at
  // either end keep their contents. Best effort. Any thread may call this function.
  static void release_pages(MutableBytes part);

 private:
  void unmap();

  std::byte* data_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace starling::io
