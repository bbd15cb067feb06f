// The parts that all protocol components have in common.
//
// A component is one directory. Its public header only declares its state type, so other code can
// pass the state to the component's functions but cannot access it. The header also declares:
// - NAME_needs(), which returns the timers and arena bytes to reserve;
// - make_NAME(), which constructs the state. The shard and any component passed to it must outlive
// it;
// - on_timer(), for the component's timer ids, if it has any;
// - on_shard_message(), for the records of the component's channel (shard_queues.h).
//
// Every function runs on the shard's thread. A component calls only components of lower layers.
#pragma once

#include <algorithm>
#include <memory>

#include "core/state/shard_state.h"

namespace starling {

struct ComponentNeeds {
  std::uint32_t timers = 0;
  std::size_t arena_bytes = 0;
};

struct ComponentSetup {
  Arena& arena;
  ShardState& shard;
  const EngineOptions& given;  // includes the secrets that ShardState::options omits
  Instant start{};
  std::uint32_t first_timer = 0;
};

// Owns a component's state where its type is incomplete.
template <class State>
using Component = std::unique_ptr<State, void (*)(State*)>;

template <class State>
Component<State> own_component(std::unique_ptr<State> state) {
  return {state.release(), [](State* owned) { std::default_delete<State>()(owned); }};
}

// A component's timer ids: one for each value of the enum `Fixed` below Fixed::count, followed by
// those that the component addresses by index.
template <class Fixed>
struct ComponentTimers {
  static constexpr auto fixed_count = static_cast<std::uint32_t>(Fixed::count);

  TimerId operator()(Fixed fixed) const {
    return TimerId{first + static_cast<std::uint32_t>(fixed)};
  }
  TimerId indexed(std::uint32_t index) const { return TimerId{first + fixed_count + index}; }
  // Returns Fixed::count for an indexed timer.
  Fixed kind_of(TimerId id) const {
    return Fixed{std::min(static_cast<std::uint32_t>(id) - first, fixed_count)};
  }
  std::uint32_t index_of(TimerId id) const {
    return static_cast<std::uint32_t>(id) - first - fixed_count;
  }

  std::uint32_t first = 0;
};

}  // namespace starling
