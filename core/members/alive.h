// Alive messages: new members, news about members, and what others believe about ourselves.
//
// protocol/memberlist section 10.2. The decision is judge_alive in core/swim/rules.h; here the
// facts are looked up and the verdict is carried out.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/versions.h"

namespace starling {

struct AliveOrigin {
  Hosted* bootstrap = nullptr;  // produced by this hosted member itself
  const Endpoint* sender =
      nullptr;             // datagrams only: their source is checked against the allow list
  Ticket ticket = 0;       // bootstrap: who waits for the broadcast
  bool quiet = false;      // not gossiped on
  bool canonical = false;  // the message has these fields and no others, as Go lays them out
  Bytes message;           // datagrams only: as it came, type byte first
  KnownAlives::Sum sum{};  // of the message, if somebody has taken it
  NameHash subject{};      // of the name, if somebody has taken it
};

void apply_alive(ShardState& shard, Instant now, const Alive& alive, const AliveOrigin& origin);

// A hosted member's own alive message, with its current incarnation and metadata.
Alive own_alive(const ShardState& shard, const Hosted& member, VersionNumbers& versions_buffer);
// The member can do this as well, as somebody else has heard: its row says so from now on.
void learn_abilities(ShardState& shard, Slot slot, std::uint8_t abilities);

// A hosted member answers an accusation of incarnation `accused` (section 10.5).
void refute(ShardState& shard, Instant now, Hosted& member, Incarnation accused);

}  // namespace starling
