// Arena is a bump allocator over one block of memory. Footprint computes the block size in advance.
//
// The application supplies the zeroed block, typically fresh from mmap, and the engine wraps it in
// an Arena at startup. Allocations are never freed individually. Each starts on a cache line, so
// their sizes can be summed in any order to give the block size. Running out of memory means that
// this sum was wrong, so it fails a CHECK. Used only by the thread that constructs the shards.
//
// Most large arrays are touched only at their start. Allocations smaller than a page therefore come
// from the end of the block, where they share pages.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <span>
#include <type_traits>

#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling {

constexpr std::size_t cache_line_bytes = 64;
// The smallest page size of the supported systems. Correctness does not depend on it.
constexpr std::size_t small_page_bytes = 4096;

// Prefetches a cache line in exclusive state. On x86-64 the compiler builtin emits only a read
// prefetch.
inline void prefetch_to_write(const void* at) {
#ifdef __x86_64__
  // CPUs without this instruction treat it as a no-op.
  asm volatile("prefetchw %0" : : "m"(*static_cast<const char*>(at)));
#else
  __builtin_prefetch(at, 1);
#endif
}

constexpr std::size_t round_up(std::size_t value, std::size_t multiple) {
  return (value + multiple - 1) / multiple * multiple;
}

// Types for which zeroed memory is a valid array.
template <class T>
concept ZeroBytesAreAValue = std::is_trivially_copyable_v<T> && std::is_trivially_destructible_v<T>;

class Arena {
 public:
  // `memory` must be zeroed and must outlive all allocations. If it does not start on a cache line,
  // the bytes before the first boundary are skipped.
  explicit Arena(MutableBytes memory) : memory_(memory), end_(memory.size()) {
    const auto start = reinterpret_cast<std::uintptr_t>(memory.data());
    used_ = round_up(start, cache_line_bytes) - start;
    CHECK(used_ <= memory.size());
  }
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

  // Allocates an array of value-initialized T. Trivially constructible types rely on the zeroed
  // block: their memory is not touched, so the pages of a large table are committed only when used.
  template <class T>
  std::span<T> make(std::size_t count) {
    static_assert(std::is_trivially_destructible_v<T>, "arena objects are never destroyed");
    T* const first = allocate_array<T>(count);
    if constexpr (!std::is_trivially_default_constructible_v<T>) {
      std::uninitialized_value_construct_n(first, count);
    }
    return {first, count};
  }

  // Allocates an array of T without running default initializers or touching the memory. All-zero
  // bytes must be a usable value of T.
  template <ZeroBytesAreAValue T>
  std::span<T> make_zeroed(std::size_t count) {
    return {allocate_array<T>(count), count};
  }

  [[gnu::noinline]] MutableBytes bytes(std::size_t count, std::size_t align = cache_line_bytes) {
    const auto start = reinterpret_cast<std::uintptr_t>(memory_.data());
    if (count < small_page_bytes && align <= cache_line_bytes && count <= left()) {
      end_ = (start + end_ - count) / cache_line_bytes * cache_line_bytes - start;
      end_ = std::max(end_, used_);
      return memory_.subspan(end_, count);
    }
    const std::size_t at =
        round_up(start + used_, align < cache_line_bytes ? cache_line_bytes : align) - start;
    CHECK(at <= end_ && count <= end_ - at);
    // The last allocation may end in a cache line that is only partly inside the block.
    used_ = std::min(round_up(at + start + count, cache_line_bytes) - start, end_);
    return memory_.subspan(at, count);
  }

  // Allocates at least `count` bytes as whole pages, which can be released to the system without
  // affecting other allocations.
  MutableBytes pages(std::size_t count) {
    const std::size_t size = round_up(count, small_page_bytes);
    const MutableBytes padded = bytes(size + small_page_bytes);
    const auto start = reinterpret_cast<std::uintptr_t>(padded.data());
    return padded.subspan(round_up(start, small_page_bytes) - start, size);
  }

  MutableBytes memory() const { return memory_; }
  std::size_t used() const { return memory_.size() - left(); }
  std::size_t left() const { return end_ - used_; }

 private:
  template <class T>
  T* allocate_array(std::size_t count) {
    CHECK(count <= memory_.size() / sizeof(T));
    return std::launder(reinterpret_cast<T*>(bytes(count * sizeof(T), alignof(T)).data()));
  }

  MutableBytes memory_;
  std::size_t used_ = 0, end_;  // the bounds of the free range
};

// Mirrors the Arena interface, but only sums the sizes.
class Footprint {
 public:
  template <class T>
  void make(std::size_t count) {
    bytes(count * sizeof(T), alignof(T));
  }
  template <ZeroBytesAreAValue T>
  void make_zeroed(std::size_t count) {
    make<T>(count);
  }
  void bytes(std::size_t count, std::size_t align = cache_line_bytes) {
    // An alignment larger than a cache line can waste up to the difference, depending on the
    // block's address.
    total_ += round_up(count, cache_line_bytes);
    if (align > cache_line_bytes) total_ += align - cache_line_bytes;
  }
  void pages(std::size_t count) { total_ += round_up(count, small_page_bytes) + small_page_bytes; }
  // Adds the footprint of another component.
  void add(std::size_t footprint) { total_ += round_up(footprint, cache_line_bytes); }

  std::size_t total() const { return total_; }

 private:
  std::size_t total_ = 0;
};

}  // namespace starling
