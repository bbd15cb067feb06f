// One running process of a node: a production engine with its own zeroed memory.
//
// The memory is mapped at start and unmapped at exit, so that any dangling pointer into it faults.
// The kernel merges adjacent mappings, so vm.max_map_count bounds only the gaps between processes.
// Owned by the world; single-threaded.
#pragma once

#include <memory>
#include <optional>

#include "core/engine/engine.h"

namespace starling::sim {

class Process {
 public:
  // Aborts if the engine rejects `options`, which is a bug in the simulator. For `workspace`, see
  // Engine::create().
  Process(const EngineOptions& options, Instant start, Workspace* workspace = nullptr);

  Engine& engine() { return *engine_; }
  // Returns the size of the pages of the engine's block that have been read or written.
  std::size_t resident_bytes() const;
  // Releases the pages of Shard::take_idle_memory(), as the production loop does.
  static void release_idle_memory(Shard& shard);

 private:
  struct Unmap {
    std::size_t bytes = 0;
    void operator()(std::byte* memory) const;
  };
  std::unique_ptr<std::byte, Unmap> memory_{nullptr, Unmap{}};  // outlives the engine
  std::optional<Engine> engine_;
};

}  // namespace starling::sim
