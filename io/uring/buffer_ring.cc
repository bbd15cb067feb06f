#include "io/uring/buffer_ring.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <numeric>

#include "io/errno_text.h"

namespace starling::io {

namespace {

constexpr std::size_t buffers_max = 32'768;  // the kernel's limit
constexpr std::size_t buffers_min = 16;      // create() fails if even this many get ENOMEM

}  // namespace

std::expected<BufferRing, std::string> BufferRing::create(Ring& ring, const Options& options) {
  BufferRing made;
  made.buffer_bytes_ = options.buffer_bytes;
  // The stride is not a power of two, so that the buffers start in different cache sets.
  made.stride_ = (options.buffer_bytes + 63) / 64 * 64 + 3 * 64;
  for (std::size_t buffers = std::bit_ceil(std::min(options.buffers, buffers_max));; buffers /= 2) {
    auto entries = MappedMemory::map({.bytes = buffers * sizeof(io_uring_buf)});
    if (!entries) return std::unexpected(std::move(entries.error()));
    io_uring_buf_reg registration{};
    registration.ring_addr = reinterpret_cast<std::uintptr_t>(entries->bytes().data());
    registration.ring_entries = static_cast<unsigned>(buffers);
    registration.bgid = options.group;
    const int result = io_uring_register_buf_ring(ring.get(), &registration, 0);
    if (result == 0) {
      made.entries_ = std::move(*entries);
      made.buffers_ = buffers;
      break;
    }
    if (result != -ENOMEM || buffers <= buffers_min) {
      return std::unexpected("register a ring of " + std::to_string(buffers) +
                             " buffers: " + errno_text(-result) +
                             (result == -ENOMEM ? " (limit on locked memory)" : ""));
    }
  }
  auto memory = MappedMemory::map({.bytes = made.stride_ * made.buffers_});
  if (!memory) return std::unexpected(std::move(memory.error()));
  made.memory_ = std::move(*memory);
  io_uring_buf_ring_init(made.entries());
  made.provided_max_ = options.provided_max;
  made.spares_.resize(made.buffers_);
  std::iota(made.spares_.rbegin(), made.spares_.rend(), std::uint16_t{0});
  made.provide_spares();
  return made;
}

std::size_t BufferRing::take(unsigned completion_flags) {
  CHECK(provided_ > 0);
  --provided_;
  provide_spares();
  return completion_flags >> IORING_CQE_BUFFER_SHIFT;
}

void BufferRing::give(std::size_t buffer) {
  CHECK(provided_ + spares_.size() < buffers_);
  spares_.push_back(static_cast<std::uint16_t>(buffer));
  provide_spares();
}

void BufferRing::provide_spares() {
  for (; provided_ < provided_max_ && !spares_.empty(); ++provided_, spares_.pop_back()) {
    const MutableBytes bytes = at(spares_.back());
    io_uring_buf_ring_add(entries(), bytes.data(), static_cast<unsigned>(bytes.size()),
                          spares_.back(), io_uring_buf_ring_mask(static_cast<unsigned>(buffers_)),
                          0);
    io_uring_buf_ring_advance(entries(), 1);
  }
}

}  // namespace starling::io
