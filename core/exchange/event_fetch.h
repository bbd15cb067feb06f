// What members of our kind tell each other about user events: ids, questions, and lists.
//
// Whoever hears the id of an event that it lacks asks for it. Every probe carries a checksum of the
// recent events, too: where two members' differ, one sends the list of its newest, the other asks
// for what it lacks and tells what the list lacks, and they go on with older ones until the rest
// adds up to the same.
// So gossip may stop early: what it missed is found within a second or two, and after a partition
// everything that anybody still has, without a stream.
//
// Answers are at most some times as long as what they answer, or go to somebody who has shown a
// cookie (wire/extension.h). Lists that nobody answers become rare: two members may differ for
// good, because one of them joined later.
#pragma once

#include "core/node/shard_state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// A message of wire/extension.h, type byte first.
void apply_extension(ShardState& shard, Instant now, Bytes message, const Endpoint& from);
// What our recent events add up to, as members are told with pings and acks. On any shard.
std::uint32_t recent_events_sum(const ShardState& shard);
// The longest list of them.
inline constexpr std::size_t event_list_bytes_max = 1'024;
// `peer` has shown what its recent events add up to. On any shard.
void note_events_of(ShardState& shard, Instant now, const Endpoint& peer, std::uint32_t sum);
// Tells `peer` our newest events, so that it asks for what it lacks and tells what we lack.
void send_event_list(ShardState& shard, Instant now, const Endpoint& peer);
// A push/pull has come by, or would have: which events are older than our join is known. Whoever
// has just started lacks every event of the cluster and would take them all for news, so it neither
// sends nor reads lists before.
void note_past_known(ShardState& shard);
// A join begins. If it leaves the past out, whoever tells first where that ends counts, though it
// may be somebody else than the member that is joined.
void note_join(ShardState& shard, bool ignore_old);
// Whether that is still to be told.
bool leaves_past_out(const ShardState& shard);
// The timer: questions without an answer.
void ask_for_events(ShardState& shard, Instant now);

// An event as a message, memberlist's type byte first; in node.user_scratch.
Bytes event_message(ShardState& shard, const EventBuffer::Held& event);
// Whether it fits into a datagram. Others travel by push/pull only.
bool fits_datagram(const ShardState& shard, const EventBuffer::Held& event);
// The same by the length of its name, payload and parts.
bool fits_datagram(const ShardState& shard, std::size_t event_bytes);

}  // namespace starling
