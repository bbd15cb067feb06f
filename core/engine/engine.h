// An engine: one node of the cluster, made of shards. The public door of the library.
//
// Create it from options and a block of zeroed memory (footprint() says how much; untouched pages
// of a fresh mmap cost nothing), drive each shard, send commands, drain events. The engine owns no
// memory but its own small object; the block must outlive it.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "core/api/options.h"
#include "core/engine/shard.h"

namespace starling {

class NodeView;

class Engine {
 public:
  // Bytes of memory that create() needs for these options.
  static std::size_t footprint(const EngineOptions& options);

  // `memory` must be zeroed and 64-byte aligned. `start` is the first instant of the node's life:
  // its alive message is queued and its timers run from there. The error names the option at fault.
  static std::expected<Engine, std::string> create(const EngineOptions& options,
                                                   MutableBytes memory, Instant start);
  ~Engine();
  Engine(Engine&&) noexcept;
  Engine& operator=(Engine&&) noexcept;

  // EngineOptions::shards of them. Each may be driven by a thread of its own; see Shard.
  std::span<Shard> shards() { return shards_; }
  // The first, which alone has streams and takes commands.
  Shard& shard() { return shards_.front(); }

  // One past the highest events::Member::number.
  static std::uint32_t numbers_end(const EngineOptions& options);
  std::uint32_t numbers_end() const { return numbers_end_; }

  // The owner's ends of the rings, one of commands and one of events for each shard. They may be
  // used by another thread than the shard's: one thread sends commands, one thread drains events.
  CommandWriter& commands() { return *commands_; }
  EventReader& events() { return *events_; }

 private:
  Engine() = default;

  std::unique_ptr<NodeView> view_;
  std::vector<std::unique_ptr<ShardImpl>> impls_;
  std::vector<Shard> shards_;
  std::uint32_t numbers_end_ = 0;
  std::unique_ptr<CommandWriter> commands_;
  std::unique_ptr<EventReader> events_;
};

}  // namespace starling
