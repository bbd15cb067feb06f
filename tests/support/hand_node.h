// HandNode is an engine that polls its shards and drains its events only on explicit calls. Use it
// to test a slow shard or a slow application.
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
  // Advances time without polling.
  void pass(Duration duration) { now_ += duration; }
  // Polls one shard once, with `tx_buffers` tx buffers.
  PollResult poll(std::size_t shard = 0, std::span<const Bytes> datagrams = {},
                  std::size_t tx_buffers = 256);
  // Polls all shards in order, `rounds` times, 1 ms apart.
  void poll_all(int rounds = 1);
  void receive(std::size_t shard, Bytes datagram) { poll(shard, std::span(&datagram, 1)); }

  bool command(const Command& command) { return engine_->commands().send(command); }
  Shard& shard(std::size_t number = 0) { return engine_->shards()[number]; }
  // Drains all pending events and returns their number.
  std::size_t drain();
  // Requests the stats and polls until they arrive. Fails a CHECK if they never do.
  Stats stats();

  // Returns all events drained so far.
  const std::vector<CapturedEvent>& events() const { return events_; }
  template <class Kind>
  std::size_t count() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(events_, [](const CapturedEvent& kept) { return kept.is<Kind>(); }));
  }
  // Returns the number of stream operations of this kind so far.
  std::size_t stream_ops(StreamOp::Kind kind) const;
  // Returns the number of packets sent so far.
  std::size_t packets() const { return packets_; }

 private:
  EngineOptions options_;
  ArenaBlock memory_;
  std::vector<std::byte> buffers_;
  Instant now_{std::chrono::seconds(1000)};
  std::vector<CapturedEvent> events_;
  std::map<StreamOp::Kind, std::size_t> ops_;
  std::size_t packets_ = 0;
  std::optional<Engine> engine_;
};

}  // namespace starling::test
