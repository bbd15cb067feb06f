// Anti-entropy for log heads. It repairs what the tree cannot: partitions, members that their relay
// does not know, and relays that fail after their ack.
//
// The checksum covers the head of every log that was active in the last 24 hours. A
// shard with such logs sends it to a random peer: every probe interval for 30 s after a change, and
// every ten intervals otherwise. If the checksums differ, each node pulls the heads that differ
// (head_comparison.h). A member that learns of a later head requests the packets (repair.h).
#pragma once

#include "core/events/state.h"

namespace starling {

// The time of frequent comparisons after a change, in which it reaches every member.
inline constexpr Duration head_spread_time = std::chrono::seconds(30);

LogHead head_of(const SenderLog& log, Instant now);

// Brings the log's share of the checksum up to date.
void update_checksum(LogState& state, Instant now, SenderLog& log);
void remove_from_checksum(LogState& state, SenderLog& log);
// Compares at the higher frequency for a while, because a peer may have missed events.
void compare_heads_soon(LogState& state, Instant now);
// Asks random peers for their heads until one comparison has completed. A new member thus knows
// which events precede its join, and a resumed one knows the runs of its downtime. Returns when to
// call it again.
Instant survey_heads(LogState& state, Instant now);
// Timer handler.
void compare_heads(LogState& state, Instant now);

// Passes a head to the shard that owns its log. `from` is a peer that has the packets, if known.
void route_log_head(LogState& state, Instant now, const LogHead& head,
                    const Comparison::Peer& from = {}, const LogOrigin& origin = {});
// Applies one head of a log that this shard owns, and does not write. Returns the log if the head
// was new.
SenderLog* apply_log_head(LogState& state, Instant now, const LogHead& head);

}  // namespace starling
