// BareShard is a ShardState with its protocol components, but without an engine or a poll loop.
//
// Use it to call the functions of a component directly.
#pragma once

#include <utility>

#include "core/shard/components.h"
#include "tests/support/arena_block.h"

namespace starling::test {

class BareShard {
 public:
  // `options` must outlive the shard.
  explicit BareShard(const EngineOptions& options, ShardPlacement placement = {})
      : memory_(ShardState::footprint(options, Components::timer_count(options)) +
                Components::footprint(options) + 3 * event_ring_bytes),
        ring_(make_ring(memory_.arena(), event_ring_bytes)),
        state_(memory_.arena(), options, Instant{}, EventWriter(std::move(ring_.first)),
               std::move(placement), Components::timer_count(options)),
        components_(memory_.arena(), state_, options, Instant{},
                    make_ring(memory_.arena(), event_ring_bytes).first) {}

  ShardState& state() { return state_; }
  Components& components() { return components_; }
  MembershipState& membership() { return *components_.membership; }
  EventGossipState& event_gossip() { return *components_.event_gossip; }
  SyncState& sync() { return *components_.sync; }

 private:
  static constexpr std::size_t event_ring_bytes = 4 << 20;

  ArenaBlock memory_;
  std::pair<RingWriter, RingReader> ring_;
  ShardState state_;
  Components components_;
};

}  // namespace starling::test
