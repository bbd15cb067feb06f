// Checks that a component takes from its arena what it declares.
#pragma once

#include <gtest/gtest.h>

#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {

// `make(const ComponentSetup&, Components&)` must construct the component that `needs` describes.
template <class Make>
void expect_arena_use_matches(ComponentNeeds (*needs)(const EngineOptions&), Make make) {
  for (const bool digests : {true, false}) {
    EngineOptions options = LoneNode::options_named("me");
    options.swim.digests = digests;
    BareShard shard(options);
    const std::size_t declared = needs(options).arena_bytes;
    ArenaBlock memory(declared + 4096);
    const std::size_t before = memory.arena().used();
    make(ComponentSetup{memory.arena(), shard.state(), options}, shard.components());
    const std::size_t used = memory.arena().used() - before;
    EXPECT_LE(used, declared);
    EXPECT_GE(used + 65'536, declared);
  }
}

}  // namespace starling::test
