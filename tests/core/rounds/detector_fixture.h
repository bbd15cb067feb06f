// Helpers for testing a node among peers p0, p1, ..., of which only some are reachable.
#pragma once

#include <chrono>
#include <cstddef>

#include "tests/support/node_helpers.h"

namespace starling::test {

inline EngineOptions without_probes() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = std::chrono::seconds(1);
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  return options;
}

// Predicates that select the reachable peers.
inline constexpr auto all_reachable = [](std::size_t) { return true; };
inline constexpr auto none_reachable = [](std::size_t) { return false; };
inline constexpr auto all_but_the_first = [](std::size_t peer) { return peer != 0; };

}  // namespace starling::test
