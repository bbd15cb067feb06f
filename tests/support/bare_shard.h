// BareShard is a ShardState with its protocol components, but without an engine or a poll loop.
//
// Use it to call the functions of core/members and core/exchange directly. They require a
// ShardListener, which the detector provides.
#pragma once

#include <utility>

#include "core/shard/components.h"
#include "tests/support/arena_block.h"

namespace starling::test {

class BareShard {
 public:
  // `options` must outlive the shard.
  explicit BareShard(const EngineOptions& options, ShardPlacement placement = {})
      : memory_(ShardState::footprint(options, timer_count(options)) +
                Detector::footprint(options) + SenderLogs::footprint(options) +
                3 * event_ring_bytes),
        ring_(make_ring(memory_.arena(), event_ring_bytes)),
        state_(memory_.arena(), options, Instant{}, EventWriter(std::move(ring_.first)),
               std::move(placement), timer_count(options)),
        detector_(memory_.arena(), state_, state_.timers.components),
        logs_(memory_.arena(), state_, make_ring(memory_.arena(), event_ring_bytes).first,
              state_.timers.components + Detector::timer_count(options.capacity), Instant{}) {}

  ShardState& state() { return state_; }
  Detector& detector() { return detector_; }
  Components components() { return {detector_, logs_}; }

 private:
  static constexpr std::size_t event_ring_bytes = 4 << 20;
  static std::uint32_t timer_count(const EngineOptions& options) {
    return Detector::timer_count(options.capacity) + SenderLogs::timer_count(options.capacity);
  }

  ArenaBlock memory_;
  std::pair<RingWriter, RingReader> ring_;
  ShardState state_;
  Detector detector_;
  SenderLogs logs_;
};

}  // namespace starling::test
