// A wait-free single-producer, single-consumer ring of variable-length records.
//
// Both ends are move-only, and each is used by one thread at a time (possibly the same thread). The
// writer claims space for a record, fills it in place and commits the bytes it used. The reader
// drains committed records in order. Records are 8-byte aligned and never wrap around: if one does
// not fit before the end of the buffer, a padding record fills that space. If the ring is full, the
// claim fails, and the caller retries later or counts a drop.
#pragma once

#include <atomic>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <utility>

#include "core/base/arena.h"
#include "wire/base/types.h"

namespace starling {

// State shared by both ends. Positions grow without bound; their low bits are the buffer offset.
struct RingMemory {
  alignas(cache_line_bytes) std::atomic<std::uint64_t> tail{0};  // written up to here
  alignas(cache_line_bytes) std::atomic<std::uint64_t> head{0};  // read up to here
  alignas(cache_line_bytes) std::byte* bytes = nullptr;
  std::size_t capacity = 0;  // a power of two
};

struct RingRecord {
  static constexpr std::size_t header_bytes = 8;
  // The length value of a padding record. The reader continues at the start of the buffer.
  static constexpr std::uint32_t padding = 0xffff'ffff;
};

class RingWriter {
 public:
  RingWriter(RingWriter&&) noexcept = default;
  RingWriter& operator=(RingWriter&&) noexcept = default;

  // Reserves space for one record of up to `bytes_max` bytes, which must be at least 1. Returns an
  // empty span if the ring is too full or the size exceeds record_bytes_max(); do not commit then.
  // The next claim discards an uncommitted one.
  MutableBytes claim(std::size_t bytes_max);
  // Publishes the first `bytes` bytes of the claim, or the whole claim if `bytes` is omitted.
  void commit(std::size_t bytes);
  void commit() { commit(claimed_bytes_); }
  // Claims, copies and commits a record. Returns false if the ring is full.
  bool write(Bytes record);

  // Returns the largest size that claim() would currently accept, or 0 if the ring is full.
  std::size_t space() const;
  std::size_t record_bytes_max() const { return memory_->capacity / 2 - RingRecord::header_bytes; }

  // Returns the buffer if the ring is empty and was written since it was last returned, or else an
  // empty span. The caller may zero it before the next claim. A busy ring, which took more than
  // 64 KiB since the previous call, is not returned. No claim may be open.
  MutableBytes take_idle_memory();

 private:
  friend std::pair<RingWriter, class RingReader> make_ring(Arena&, std::size_t bytes);
  explicit RingWriter(RingMemory& memory) : memory_(&memory) {}

  RingMemory* memory_;
  std::uint64_t tail_ = 0;       // local copy of memory_->tail
  std::uint64_t head_seen_ = 0;  // cached copy of memory_->head, to avoid a cache miss
  std::uint64_t claimed_at_ = 0;
  std::size_t claimed_bytes_ = 0;
  std::uint64_t tail_checked_ = 0, tail_returned_ = 0;  // for take_idle_memory()
};

class RingReader {
 public:
  RingReader(RingReader&&) noexcept = default;
  RingReader& operator=(RingReader&&) noexcept = default;

  // Calls on_record(Bytes) for up to records_max records and returns their number. The bytes are
  // valid only during the callback. The writer can reuse the space once drain() returns.
  template <std::invocable<Bytes> OnRecord>
  std::size_t drain(std::size_t records_max, OnRecord&& on_record) {
    // Pairs with the release store of tail in commit().
    const std::uint64_t tail = memory_->tail.load(std::memory_order_acquire);
    std::size_t records = 0;
    while (records < records_max && head_ != tail) {
      const std::size_t at = static_cast<std::size_t>(head_) & (memory_->capacity - 1);
      std::uint32_t length = 0;
      std::memcpy(&length, memory_->bytes + at, sizeof length);
      if (length == RingRecord::padding) {
        head_ += memory_->capacity - at;
        continue;
      }
      on_record(Bytes(memory_->bytes + at + RingRecord::header_bytes, length));
      head_ += round_up(RingRecord::header_bytes + length, 8);
      ++records;
    }
    // Pairs with the acquire load of head in RingWriter::claim() and space().
    memory_->head.store(head_, std::memory_order_release);
    return records;
  }

  // Returns the next record without consuming it, or an empty span if there is none.
  Bytes front();
  // Whether the ring holds no records.
  bool empty() const;

 private:
  friend std::pair<RingWriter, RingReader> make_ring(Arena&, std::size_t bytes);
  explicit RingReader(RingMemory& memory) : memory_(&memory) {}

  RingMemory* memory_;
  std::uint64_t head_ = 0;  // local copy of memory_->head
};

// `bytes` is rounded up to a power of two, at least 64.
std::pair<RingWriter, RingReader> make_ring(Arena& arena, std::size_t bytes);
std::size_t ring_footprint(std::size_t bytes);

}  // namespace starling
