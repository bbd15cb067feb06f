// A timing wheel (Varghese, Lauck 1987) for millions of small items.
//
// Each tick of the ring has a list of chunks. The order within a tick is arbitrary but
// deterministic. Chunks are reused, so memory is proportional to the peak number of pending items.
// Owned by one run of the model; single-threaded.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "wire/base/check.h"

namespace starling::sim::lab {

template <class Item>
class Calendar {
 public:
  // `farthest` is the maximum number of ticks by which an item may be scheduled ahead.
  explicit Calendar(std::uint32_t farthest) : ring_(std::bit_ceil(farthest + 1u)) {}

  std::uint64_t now() const { return now_; }
  std::uint64_t size() const { return size_; }

  void put(std::uint32_t ahead, const Item& item) {
    CHECK(ahead > 0 && ahead < ring_.size());
    Chunk*& first = ring_[(now_ + ahead) & (ring_.size() - 1)];
    if (first == nullptr || first->used == chunk_items) first = fresh_chunk(first);
    first->items[first->used++] = item;
    ++size_;
  }

  // Advances to the next tick that has items and passes each to `take`, which may schedule more.
  // The calendar must not be empty.
  template <class Take>
  void advance(Take&& take) {
    CHECK(size_ > 0);
    do ++now_;
    while (ring_[now_ & (ring_.size() - 1)] == nullptr);
    Chunk* chunk = std::exchange(ring_[now_ & (ring_.size() - 1)], nullptr);
    while (chunk != nullptr) {
      size_ -= chunk->used;
      for (std::uint32_t i = 0; i < chunk->used; ++i) take(chunk->items[i]);
      Chunk* const next = std::exchange(chunk->next, free_);
      free_ = chunk;
      chunk = next;
    }
  }

 private:
  static constexpr std::uint32_t chunk_items = 62;
  struct Chunk {
    Chunk* next = nullptr;
    std::uint32_t used = 0;
    std::array<Item, chunk_items> items;
  };

  Chunk* fresh_chunk(Chunk* next) {
    if (free_ == nullptr) {
      chunks_.push_back(std::make_unique_for_overwrite<Chunk>());
      free_ = chunks_.back().get();
      free_->next = nullptr;
    }
    Chunk* const chunk = std::exchange(free_, free_->next);
    chunk->next = next;
    chunk->used = 0;
    return chunk;
  }

  std::uint64_t now_ = 0;
  std::uint64_t size_ = 0;
  std::vector<Chunk*> ring_;
  std::vector<std::unique_ptr<Chunk>> chunks_;
  Chunk* free_ = nullptr;
};

}  // namespace starling::sim::lab
