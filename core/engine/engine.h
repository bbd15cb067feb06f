// Engine: one node of the cluster, made of shards.
//
// Create an engine from options and a block of zeroed memory, poll each shard, send commands and
// drain events. The engine performs no I/O. It allocates a few small objects on the heap in
// create(), and keeps all other state in the block.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "core/api/cluster_time.h"
#include "core/api/commands.h"
#include "core/api/event_reader.h"
#include "core/api/options.h"
#include "core/engine/shard.h"

namespace starling {

class NodeView;
struct Workspace;

// Move-only. Destroying an engine does not notify peers; send commands::Leave first. No other
// thread may be using the engine while it is moved or destroyed.
class Engine {
 public:
  // Returns the size in bytes of the block that create() needs for `options`, which must be valid.
  // Most of the block stays untouched until it is needed, so a fresh mmap uses far less physical
  // memory. Any thread.
  static std::size_t footprint(const EngineOptions& options);

  // Creates an engine with a copy of `options`. Any thread.
  //
  // `memory` must be zeroed, 64-byte aligned and at least footprint(options) bytes long. The caller
  // owns it, and it must outlive the engine. `start` is the current time on the clock that will be
  // passed to Shard::poll(). The node's first alive message is queued, and its timers start, at
  // that time.
  //
  // By default, each shard has its own scratch buffers. Engines whose shards all run on one thread
  // may share a `workspace` (core/state/workspace.h) instead. It must outlive them, and its limits
  // replace options.envelope_limits.
  //
  // Returns an error message if an option is invalid or `memory` is too small.
  static std::expected<Engine, std::string> create(const EngineOptions& options,
                                                   MutableBytes memory, Instant start,
                                                   Workspace* workspace = nullptr);
  ~Engine();
  Engine(Engine&&) noexcept;
  Engine& operator=(Engine&&) noexcept;

  // Returns the EngineOptions::shards shards, which the engine owns. Each may be polled by its own
  // thread; see Shard.
  std::span<Shard> shards() { return shards_; }
  // Returns shard 0, the only shard that handles streams and reads commands.
  Shard& shard() { return shards_.front(); }

  // Returns the exclusive upper bound on events::Member::number, for `options` or for this engine.
  // It equals members_max with one shard, and is larger with several. Any thread.
  static std::uint32_t member_index_limit(const EngineOptions& options);
  std::uint32_t member_index_limit() const { return member_index_limit_; }

  // Return the application's ends of the command ring and of the event rings, valid for the
  // engine's lifetime. One thread may send commands and one thread may drain events; neither has to
  // be a shard's thread.
  CommandWriter& commands() { return *commands_; }
  EventReader& events() { return *events_; }
  // While `lags` is true, the senders of busy logs pause for at most 250 ms at a time, which at
  // most halves their rate. Delivery continues. It is for an application that buffers events for
  // several consumers, of which one is behind. Any thread may call it.
  void set_consumer_lag(bool lags);
  // Like EventReader::pause_logs(), but this member's own events continue, and so do those that are
  // already in the log rings. Any thread may call it.
  void pause_peer_logs(bool paused);
  // Returns the time before which the events of sender logs are not delivered. It is final once the
  // node has a peer. Any thread may call it.
  Instant joined_at() const;
  // Returns the LogId::run of the node's own log. It changes after a revert. Any thread.
  std::uint32_t run() const;
  // Returns the number of events in the node's fleet log or its other one, except auxiliary ones.
  // Any thread.
  std::uint64_t log_events(bool fleet) const;
  // Returns the options of shard 0, as at the start. Any thread.
  const EngineOptions& options() const;
  // Returns the cluster time at `now`, when the wall clock of Environment::wall_us shows `wall_us`.
  // That is the result unless the clock is wrong, or if the engine has none. Any thread.
  ClusterTime cluster_time(Instant now, std::uint64_t wall_us) const;

 private:
  Engine() = default;

  std::unique_ptr<NodeView> view_;
  std::vector<std::unique_ptr<ShardImpl>> impls_;
  std::vector<Shard> shards_;
  std::uint32_t member_index_limit_ = 0;
  bool has_wall_clock_ = false;
  std::unique_ptr<CommandWriter> commands_;
  std::unique_ptr<EventReader> events_;
};

}  // namespace starling
