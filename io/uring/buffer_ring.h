// BufferRing: an io_uring provided-buffer ring. The kernel picks a buffer when data arrives and
// reports its index in the completion.
//
// Registered with one Ring under a group id, and must outlive the Ring's use of the buffers. Any
// thread may create or destroy it while the Ring is not running. Only the Ring's owner calls
// take() and give().
#pragma once

#include <liburing.h>

#include <expected>
#include <string>
#include <vector>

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
    // Maximum buffers that the kernel has at a time. The kernel uses them in rotation, so all of
    // them become resident. The others are spares, which are reused most recent first.
    std::size_t provided_max = SIZE_MAX;
  };
  // Maps the buffers, registers them with `ring`, and provides them to the kernel. Returns
  // an error if mapping or registration fails.
  static std::expected<BufferRing, std::string> create(Ring& ring, const Options& options);

  // Returns the actual number of buffers.
  std::size_t buffers() const { return buffers_; }
  // Returns the memory of `buffer`, which must be less than buffers().
  MutableBytes at(std::size_t buffer) {
    DCHECK(buffer < buffers_);
    return memory_.bytes().subspan(buffer * stride_, buffer_bytes_);
  }
  // Returns the buffer index from the flags of a completion that has IORING_CQE_F_BUFFER set, and
  // provides a spare in its place. Call it once for each such completion.
  std::size_t take(unsigned completion_flags);
  // Returns true if any buffer has not been taken.
  bool available() const { return provided_ > 0; }
  // Returns a buffer from take(). The caller must no longer use its contents.
  void give(std::size_t buffer);

 private:
  BufferRing() = default;
  void provide_spares();
  io_uring_buf_ring* entries() {
    return reinterpret_cast<io_uring_buf_ring*>(entries_.bytes().data());
  }

  MappedMemory entries_;
  MappedMemory memory_;
  std::size_t buffers_ = 0;
  std::size_t buffer_bytes_ = 0;
  std::size_t stride_ = 0;
  std::size_t provided_ = 0, provided_max_ = 0;
  std::vector<std::uint16_t> spares_;
};

}  // namespace starling::io
