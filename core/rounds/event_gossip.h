// Rounds of events: what this node says of its own accord about user events, by their stop rules.
//
// A round is due when there is news, but not sooner than half a gossip interval after the last one.
// So a rare event leaves at once, and frequent ones share packets. To members of our kind only: the
// others get events with memberlist's gossip, as often as ever (core/node/broadcast.h). A round
// goes to members with distinct addresses, because an engine that hosts many needs to hear a thing
// once.
//
// shard 0 has the events. It deals a round to the shards by how many members of our kind each
// owns; those draw the members and send. core/serf/stop_rule.h has the rules.
#pragma once

#include "core/node/shard_state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// A new event, which apply_user_event has taken: passes it on by its rule. `message`: as it came,
// without memberlist's type byte.
void spread_event(ShardState& shard, Instant now, const UserEvent& event, Bytes message, bool ours);
// At the end of a turn: the round of what is new, if one may begin already.
void event_gossip_tick(ShardState& shard, Instant now);
// The timer: the next round, or the rest of one for which there were too few packets.
void event_gossip_due(ShardState& shard, Instant now);
// What another shard says to one of our members.
void forward_extension(ShardState& shard, ShardId from, const shard_messages::Extension& mail);

// The part of an event that says by which rule it travels; nothing for the usual one. `room` holds
// the bytes.
using GossipPartBuffer = std::array<std::byte, 2 + gossip_part_bytes>;
Bytes gossip_part(StopRule rule, GossipPartBuffer& buffer);

}  // namespace starling
