// Handles alive messages: joins, member updates, and claims about hosted members (SWIM: Das, Gupta,
// Motivala 2002).
//
// See protocol/memberlist section 10.2. judge_alive in core/swim/rules.h makes the decision. This
// file gathers its inputs and applies the verdict.
#pragma once

#include "core/membership/state.h"
#include "core/swim/versions.h"

namespace starling {

// Builds a hosted member's alive message with its current incarnation and metadata.
Alive own_alive(const ShardState& shard, const Hosted& member, VersionNumbers& versions_buffer);

// Refutes a claim about a hosted member at incarnation `accused` (section 10.5).
void refute(ShardState& shard, Instant now, Hosted& member, Incarnation accused);

}  // namespace starling
