// One engine whose shards turn, and whose events are drained, only when the test says so. For tests
// of what happens when a shard or the owner is slow.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/engine/engine.h"
#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"

namespace starling::test {

class HandNode {
 public:
  explicit HandNode(const EngineOptions& options);

  Instant now() const { return now_; }
  // Nothing turns meanwhile.
  void pass(Duration duration) { now_ += duration; }
  // One turn of one shard, with so many blanks.
  PollResult turn(std::size_t shard = 0, std::span<const Bytes> datagrams = {},
                  std::size_t tx_buffers = 256);
  // Every shard in order, so often, 1 ms apart.
  void turn_all(int rounds = 1);
  void receive(std::size_t shard, Bytes datagram) { turn(shard, std::span(&datagram, 1)); }

  bool command(const Command& command) { return engine_->commands().send(command); }
  Shard& shard(std::size_t number = 0) { return engine_->shards()[number]; }
  // Drains all events there are; how many.
  std::size_t drain();
  // Asks for the stats and turns until they are there; CHECKs that they come.
  Stats stats();

  // What was drained so far.
  const std::vector<KeptEvent>& events() const { return events_; }
  template <class Kind>
  std::size_t count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(events_, [](const KeptEvent& kept) { return kept.is<Kind>(); }));
  }
  // The stream operations so far, by kind.
  std::size_t stream_ops(StreamOp::Kind kind) const;
  // Packets that were filled so far.
  std::size_t packets() const { return packets_; }

 private:
  EngineOptions options_;
  ArenaBlock memory_;
  std::vector<std::byte> buffers_;
  Instant now_{std::chrono::seconds(1000)};
  std::vector<KeptEvent> events_;
  std::map<StreamOp::Kind, std::size_t> ops_;
  std::size_t packets_ = 0;
  std::optional<Engine> engine_;
};

}  // namespace starling::test
