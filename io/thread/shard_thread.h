// ShardThread: a thread that calls run_shard() for one shard until stopped.
//
// The application starts and stops the thread; the functions of this class are not thread-safe. Use
// ShardGroup to run all shards of an engine.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "io/thread/run_shard.h"
#include "io/thread/thread.h"

namespace starling::io {

class ShardThread {
 public:
  // Settings for start().
  struct Options {
    std::string name = "shard";  // thread name, truncated to 15 bytes
    // The CoreMap index of the core to pin the thread to, or nullopt for no pinning. Best effort;
    // see pin_error().
    std::optional<unsigned> core = std::nullopt;
    RunOptions run = {};  // passed to run_shard()
  };

  // Starts the thread. `shard` and `transport` must outlive the returned object, and belong to the
  // thread until stop() returns. The new thread calls `on_events` as run_shard() describes. Returns
  // an error if the thread cannot be created; a failure to pin it is not an error.
  template <Drivable Driven>
  static std::expected<std::unique_ptr<ShardThread>, std::string> start(
      Driven& shard, Transport& transport, std::function<void()> on_events,
      const Options& options) {
    std::unique_ptr<ShardThread> thread(new ShardThread(transport));
    auto error = thread->launch(
        [&shard, &transport, self = thread.get(), on_events = std::move(on_events),
         run = options.run] { run_shard(shard, transport, self->stop_, on_events, run); },
        options);
    if (error) return std::unexpected(std::move(*error));
    return thread;
  }

  // Calls stop().
  ~ShardThread() { stop(); }
  ShardThread(const ShardThread&) = delete;
  ShardThread& operator=(const ShardThread&) = delete;

  // Returns why the thread could not be pinned to `Options::core`; it then runs unpinned. Returns
  // an empty string if the thread is pinned or pinning was not requested.
  const std::string& pin_error() const { return pin_error_; }

  // Stops the loop and joins the thread. Idempotent. Must not be called from `on_events`. Messages
  // that the shard has not sent yet are lost, so complete a graceful leave first.
  void stop();

 private:
  explicit ShardThread(Transport& transport) : transport_(&transport) {}
  std::optional<std::string> launch(std::function<void()> body, const Options& options);

  Transport* transport_;
  std::atomic<bool> stop_ = false;
  Thread thread_;
  std::string pin_error_;
};

}  // namespace starling::io
