#include "io/thread/shard_group.h"

#include "io/thread/core_map.h"
#include "wire/base/check.h"

namespace starling::io {

std::expected<std::unique_ptr<ShardGroup>, std::string> ShardGroup::start(
    Engine& engine, std::span<Transport* const> transport, std::function<void()> on_events,
    const Options& options) {
  const std::span<Shard> shards = engine.shards();
  CHECK(transport.size() == shards.size());
  std::unique_ptr<ShardGroup> group(new ShardGroup(transport));
  std::vector<unsigned> cores;
  if (options.pin) cores = CoreMap().nearest_first(transport.front()->numa_node());
  for (std::size_t i = 0; i < shards.size(); ++i) {
    ShardThread::Options thread_options{
        .name = shards.size() == 1 ? "shard" : "shard " + std::to_string(i), .run = options.run};
    if (options.pin) thread_options.core = cores[i % cores.size()];
    if (shards.size() > 1) {
      thread_options.run.wakeups = &group->wakeups_;
      thread_options.run.shard = i;
    }
    auto thread = ShardThread::start(shards[i], *transport[i], on_events, thread_options);
    if (!thread) return std::unexpected("shard " + std::to_string(i) + ": " + thread.error());
    group->threads_.push_back(std::move(*thread));
  }
  return group;
}

void ShardGroup::stop() {
  for (const auto& thread : threads_) thread->stop();
}

std::string ShardGroup::pin_error() const {
  for (std::size_t i = 0; i < threads_.size(); ++i) {
    const std::string& error = threads_[i]->pin_error();
    if (!error.empty()) return "shard " + std::to_string(i) + ": " + error;
  }
  return "";
}

}  // namespace starling::io
