// A BlockPool with its memory, and the contents of a BlockQueue.
#pragma once

#include <vector>

#include "core/stream/block_queue.h"

namespace starling::test {

struct StreamBuffers {
  explicit StreamBuffers(std::size_t bytes)
      : memory(BlockPool::footprint(bytes) + cache_line_bytes), pool(arena, bytes) {}
  std::vector<std::byte> memory;
  Arena arena{memory};
  BlockPool pool;
};

inline std::vector<std::byte> pop_all(BlockQueue& queue) {
  std::vector<std::byte> all;
  for (Bytes front; !(front = queue.front()).empty(); queue.pop(front.size()))
    all.insert(all.end(), front.begin(), front.end());
  return all;
}

}  // namespace starling::test
