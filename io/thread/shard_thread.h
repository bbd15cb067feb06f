// ShardThread: a thread that runs one shard until it is stopped.
//
// The owner starts and stops it; shard and ports belong to the thread in between and must outlive
// it.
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
  struct Options {
    std::string name = "shard";  // the system shows the first 15 bytes
    // Number of a core in CoreMap; nothing: any. A wish: see bind_problem().
    std::optional<unsigned> core = std::nullopt;
    RunOptions run = {};
  };

  // `on_news` is called by the new thread after a turn with news for the owner. The error says why
  // there is no thread.
  template <Drivable Driven>
  static std::expected<std::unique_ptr<ShardThread>, std::string> start(
      Driven& shard, Transport& transport, std::function<void()> on_news, const Options& options) {
    std::unique_ptr<ShardThread> thread(new ShardThread(transport));
    auto error = thread->launch(
        [&shard, &transport, self = thread.get(), on_news = std::move(on_news), run = options.run] {
          run_shard(shard, transport, self->stop_, on_news, run);
        },
        options);
    if (error) return std::unexpected(std::move(*error));
    return thread;
  }

  ~ShardThread() { stop(); }
  ShardThread(const ShardThread&) = delete;
  ShardThread& operator=(const ShardThread&) = delete;

  // Why the thread is not bound to its core, but runs wherever the system likes; else empty.
  const std::string& bind_problem() const { return bind_problem_; }

  // Returns when the thread has ended. What the shard had still to say is lost: let it leave first.
  void stop();

 private:
  explicit ShardThread(Transport& transport) : transport_(&transport) {}
  std::optional<std::string> launch(std::function<void()> body, const Options& options);

  Transport* transport_;
  std::atomic<bool> stop_ = false;
  Thread thread_;
  std::string bind_problem_;
};

}  // namespace starling::io
