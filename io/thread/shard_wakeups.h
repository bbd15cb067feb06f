// ShardWakeups: wakes a sleeping shard when another shard of the node sends it a message.
//
// A sender should not pay for a system call if the receiver is awake, and a receiver must not sleep
// through a message that was just sent. The receiver therefore sets its sleep flag, checks its
// queues once more, and then sleeps. The sender enqueues the message and then reads the flag.
//
// Shared by the shard threads of one node. run_shard() makes all the calls.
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
  // `transport[i]` is the transport of shard i. The transports are not owned and must outlive this
  // object.
  explicit ShardWakeups(std::vector<Transport*> transport)
      : transport_(std::move(transport)),
        sleep_flags_(std::make_unique<SleepFlag[]>(transport_.size())) {}

  // Wakes the sleeping shards among `shards`, a bit mask in which bit i stands for shard i. Only
  // bits of existing shards may be set. The sender's thread calls it after each poll, with
  // PollResult::shards_to_wake.
  void wake(std::uint32_t shards) {
    // Pairs with the fence in prepare_sleep(): either the sender sees the flag, or the receiver
    // sees the message.
    std::atomic_thread_fence(std::memory_order_seq_cst);
    for (; shards != 0; shards &= shards - 1) {
      const auto shard = static_cast<std::size_t>(std::countr_zero(shards));
      if (sleep_flags_[shard].asleep.load(std::memory_order_relaxed)) transport_[shard]->wake();
    }
  }

  // Sets the sleep flag of `shard`, on that shard's thread. The caller must then check for messages
  // from other shards, and sleep only if there are none.
  void prepare_sleep(std::size_t shard) {
    sleep_flags_[shard].asleep.store(true, std::memory_order_relaxed);
    // Pairs with the fence in wake().
    std::atomic_thread_fence(std::memory_order_seq_cst);
  }
  // Clears the sleep flag of `shard`, on that shard's thread. Call it after each prepare_sleep().
  void finish_sleep(std::size_t shard) {
    sleep_flags_[shard].asleep.store(false, std::memory_order_relaxed);
  }

 private:
  struct alignas(cache_line_bytes) SleepFlag {
    std::atomic<bool> asleep{false};
  };
  std::vector<Transport*> transport_;
  std::unique_ptr<SleepFlag[]> sleep_flags_;
};

}  // namespace starling::io
