// Handles alive messages: joins, member updates, and claims about hosted members (SWIM: Das, Gupta,
// Motivala 2002).
//
// See protocol/memberlist section 10.2. judge_alive in core/swim/rules.h makes the decision. This
// file gathers its inputs and applies the verdict.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/versions.h"

namespace starling {

struct AliveOrigin {
  Hosted* bootstrap = nullptr;  // set if a hosted member created the message itself
  // Set for datagrams only. The sender's address is checked against the allow list.
  const Endpoint* sender = nullptr;
  Ticket ticket = 0;       // with `bootstrap` only: the command that waits for the broadcast, or 0
  bool quiet = false;      // do not gossip the message
  bool canonical = false;  // the message has exactly the known fields, in Go's layout
  Bytes message;           // datagrams only: the raw message, starting with its type byte
  KnownAlives::Sum sum{};  // checksum of `message`, if already computed
  NameHash subject{};      // hash of the name, if already computed
};

void apply_alive(ShardState& shard, Instant now, const Alive& alive, const AliveOrigin& origin);

// Builds a hosted member's alive message with its current incarnation and metadata.
Alive own_alive(const ShardState& shard, const Hosted& member, VersionNumbers& versions_buffer);
// Adds the ability bits (supported starling extensions) that a peer reported to the member's row.
void learn_abilities(ShardState& shard, Slot slot, std::uint8_t abilities);

// Refutes a claim about a hosted member at incarnation `accused` (section 10.5).
void refute(ShardState& shard, Instant now, Hosted& member, Incarnation accused);

}  // namespace starling
