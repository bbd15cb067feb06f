// ShardGroup: the threads of one node, a shard each, until they are stopped.
//
// Shard i gets ports i; shard 0's have the streams. Pages of an engine's memory that a shard
// touches first lie near its core, because the system places them where they are first written. The
// owner starts and stops the group; engine and ports belong to the threads in between and outlive
// it.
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
  struct Options {
    // Shard i to the i-th physical core that we may use, starting over when there are fewer.
    bool pin = false;
    RunOptions run = {};
  };
  // `on_news` is called by a thread after a turn that has news for the owner. As many ports as the
  // engine has shards. The error says which thread could not be started, and why.
  static std::expected<std::unique_ptr<ShardGroup>, std::string> start(
      Engine& engine, std::span<Transport* const> transport, std::function<void()> on_news,
      const Options& options);

  ~ShardGroup() { stop(); }
  ShardGroup(const ShardGroup&) = delete;
  ShardGroup& operator=(const ShardGroup&) = delete;

  // Returns when all threads have ended. Idempotent.
  void stop();

  // Why a shard is not bound to its core; empty when all are, or none was to be.
  std::string bind_problem() const;

 private:
  explicit ShardGroup(std::span<Transport* const> transport)
      : bells_({transport.begin(), transport.end()}) {}

  ShardWakeups bells_;
  std::vector<std::unique_ptr<ShardThread>> threads_;
};

}  // namespace starling::io
