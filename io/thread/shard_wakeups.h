// ShardWakeups: wakes the shards of a node that sleep while another has sent them mail.
//
// A shard that sends mail must not pay a system call for a neighbour that is awake anyway, and a
// shard that lies down must not miss what was sent a moment before. So a shard says that it lies
// down, looks at its mail once more, and only then sleeps; a sender puts the mail into the ring,
// and then looks who lies. Shared by the threads of one node's shards.
#pragma once

#include <atomic>
#include <bit>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "core/base/arena.h"
#include "io/transport.h"

namespace starling::io {

class ShardWakeups {
 public:
  // `ports` by shard; they outlive the bells.
  explicit ShardWakeups(std::vector<Transport*> transport)
      : transport_(std::move(transport)), beds_(std::make_unique<Bed[]>(transport_.size())) {}

  // By the sender, after its turn: `shards` is the mask that the turn has returned.
  void ring(std::uint32_t shards) {
    // Pairs with the fence in lie_down(): either we see the sleeper, or it sees the mail.
    std::atomic_thread_fence(std::memory_order_seq_cst);
    for (; shards != 0; shards &= shards - 1) {
      const auto shard = static_cast<std::size_t>(std::countr_zero(shards));
      if (beds_[shard].taken.load(std::memory_order_relaxed)) transport_[shard]->wake();
    }
  }

  // By the shard: look at the mail after this, and sleep only if there is none.
  void lie_down(std::size_t shard) {
    beds_[shard].taken.store(true, std::memory_order_relaxed);
    // Pairs with the fence in ring().
    std::atomic_thread_fence(std::memory_order_seq_cst);
  }
  void get_up(std::size_t shard) { beds_[shard].taken.store(false, std::memory_order_relaxed); }

 private:
  struct alignas(cache_line_bytes) Bed {
    std::atomic<bool> taken{false};
  };
  std::vector<Transport*> transport_;
  std::unique_ptr<Bed[]> beds_;
};

}  // namespace starling::io
