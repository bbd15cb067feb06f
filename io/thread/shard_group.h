// ShardGroup: runs every shard of an engine on its own thread until stopped.
//
// The kernel allocates a page on the NUMA node that first writes it, so engine memory that a shard
// touches first is local to that shard's core. The application starts and stops the group; its
// functions are not thread-safe.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/engine/engine.h"
#include "io/thread/shard_thread.h"
#include "io/thread/shard_wakeups.h"

namespace starling::io {

class ShardGroup {
 public:
  // Settings for start().
  struct Options {
    // Pins each shard to its own core, beginning with the cores of Transport::numa_node(), and
    // wrapping around if there are fewer cores than shards. Best effort; see pin_error().
    bool pin = false;
    // Loop settings for every shard. With several shards, the group sets `wakeups` and `shard`.
    RunOptions run = {};
  };
  // Starts one thread per shard of `engine` and returns the running group.
  //
  // - `transport[i]` serves shard i, and there must be exactly one per shard; see
  //   open_shard_transport(). The span is copied, but the transports are not owned.
  // - The engine and the transports must outlive the group. The shards and transports belong to the
  //   threads until stop() returns.
  // - `on_events` is copied to each thread and called as run_shard() describes. Several threads can
  //   call it at the same time.
  //
  // If a thread cannot be created, the threads already started are stopped, and the error names the
  // shard and the cause.
  static std::expected<std::unique_ptr<ShardGroup>, std::string> start(
      Engine& engine, std::span<Transport* const> transport, std::function<void()> on_events,
      const Options& options);

  // Calls stop().
  ~ShardGroup() { stop(); }
  ShardGroup(const ShardGroup&) = delete;
  ShardGroup& operator=(const ShardGroup&) = delete;

  // Stops and joins all threads; see ShardThread::stop(). Idempotent. Must not be called from
  // `on_events`.
  void stop();

  // Returns the error of the first shard that could not be pinned. Returns an empty string if all
  // shards are pinned or pinning was not requested.
  std::string pin_error() const;

 private:
  explicit ShardGroup(std::span<Transport* const> transport)
      : wakeups_({transport.begin(), transport.end()}) {}

  ShardWakeups wakeups_;
  std::vector<std::unique_ptr<ShardThread>> threads_;
};

}  // namespace starling::io
