// A node without a transport, for benchmarks: an engine with its own memory and tx buffers, and
// with its periodic timers disabled.
//
// A long-running node takes no page faults, so the benchmarks exclude them. A benchmark that needs
// an empty node runs once untimed and then calls restart(), which reuses the touched pages.
#pragma once

#include <optional>

#include "core/engine/engine.h"
#include "io/mapped_memory.h"

namespace starling::bench {

class BenchNode {
 public:
  struct Options {
    std::uint32_t members_max = 1024;
    bool sealed = false;    // AES-128-GCM on every packet
    bool compress = false;  // the agent's default is true
  };
  // Returns the key used with Options::sealed.
  static AesKey key();
  // Returns `plain` in a timed envelope with the current time.
  static std::vector<std::byte> sealed(Bytes plain);

  explicit BenchNode(const Options& options);

  // Discards all state. The pages stay resident.
  void restart();

  // For benchmarks that poll the shard with their own transport and clock.
  Shard& shard() { return engine_->shard(); }

  // Advances the clock by 1 us and polls once. Returns the number of packets sent.
  std::size_t poll(std::span<const RxPacket> rx);
  // Simulate a transport's stream events: accept, input in chunks of 64 KiB, and reset.
  void accept_stream();
  void feed_stream(Bytes bytes);
  void reset_stream();

  // Empties the event ring, as the application thread would.
  void drain_events();
  Stats stats();

  const TxPacket& answer(std::size_t i) const { return tx_buffers_[i]; }

 private:
  EngineOptions options_;
  Instant now_{};
  io::MappedMemory memory_;
  std::optional<Engine> engine_;
  std::vector<std::byte> buffers_;
  std::array<TxPacket, 2 * Shard::tx_buffers_preferred> tx_buffers_;
};

}  // namespace starling::bench
