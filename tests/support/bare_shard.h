// BareShard is a ShardState with its failure detector, but without an engine or a poll loop.
//
// Use it to call the functions of core/members and core/exchange directly. They require a
// ShardListener, which the detector provides.
#pragma once

#include <utility>

#include "core/detector/detector.h"
#include "tests/support/arena_block.h"

namespace starling::test {

class BareShard {
 public:
  // `options` must outlive the shard.
  explicit BareShard(const EngineOptions& options, ShardPlacement placement = {})
      : memory_(ShardState::footprint(options, Detector::timer_count(options.capacity)) +
                Detector::footprint(options) + 2 * event_ring_bytes),
        ring_(make_ring(memory_.arena(), event_ring_bytes)),
        state_(memory_.arena(), options, Instant{}, EventWriter(std::move(ring_.first)),
               std::move(placement), Detector::timer_count(options.capacity)),
        detector_(memory_.arena(), state_, state_.timers.components) {}

  ShardState& state() { return state_; }
  Detector& detector() { return detector_; }

 private:
  static constexpr std::size_t event_ring_bytes = 4 << 20;

  ArenaBlock memory_;
  std::pair<RingWriter, RingReader> ring_;
  ShardState state_;
  Detector detector_;
};

}  // namespace starling::test
