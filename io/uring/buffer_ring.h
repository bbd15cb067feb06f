// BufferRing: an io_uring provided-buffer ring. The kernel picks a buffer when data arrives and
// reports its index in the completion.
//
// Registered with one Ring under a group id, and must outlive the Ring's use of the buffers. Any
// thread may create or destroy it while the Ring is not running. Only the Ring's owner calls
// give().
#pragma once

#include <liburing.h>

#include <expected>
#include <string>

#include "io/mapped_memory.h"
#include "io/uring/ring.h"

namespace starling::io {

class BufferRing {
 public:
  // Settings for create().
  struct Options {
    std::uint16_t group = 0;  // buffer group id, unique within the Ring
    // Number of buffers. Rounded up to a power of two and capped at 32768. It is then halved, down
    // to 16, until the ring fits the limit on locked memory.
    std::size_t buffers = 0;
    std::size_t buffer_bytes = 0;  // size of each buffer
  };
  // Maps the buffers, registers them with `ring`, and provides all of them to the kernel. Returns
  // an error if mapping or registration fails.
  static std::expected<BufferRing, std::string> create(Ring& ring, const Options& options);

  // Returns the actual number of buffers.
  std::size_t buffers() const { return buffers_; }
  // Returns the memory of `buffer`, which must be less than buffers().
  MutableBytes at(std::size_t buffer) {
    DCHECK(buffer < buffers_);
    return memory_.bytes().subspan(buffer * stride_, buffer_bytes_);
  }
  // Returns the buffer index from the flags of a completion that has IORING_CQE_F_BUFFER set.
  static std::size_t of(unsigned completion_flags) {
    return completion_flags >> IORING_CQE_BUFFER_SHIFT;
  }
  // Provides `buffer` to the kernel again. The caller must no longer use its contents.
  void give(std::size_t buffer);

 private:
  BufferRing() = default;
  io_uring_buf_ring* entries() {
    return reinterpret_cast<io_uring_buf_ring*>(entries_.bytes().data());
  }

  MappedMemory entries_;
  MappedMemory memory_;
  std::size_t buffers_ = 0;
  std::size_t buffer_bytes_ = 0;
  std::size_t stride_ = 0;
};

}  // namespace starling::io
