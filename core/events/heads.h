// Anti-entropy for log heads. It repairs what the tree cannot: partitions, members that their relay
// does not know, and relays that fail after their ack.
//
// The checksum covers the head of every log that was active in the last 24 hours, in 64 buckets. A
// shard with such logs sends it to a random peer: every probe interval for 30 s after a change, and
// every ten intervals otherwise. If the checksums differ, the two nodes exchange their buckets and
// then the heads in those that differ. A member that learns of a later head requests the packets
// (repair.h). The traffic does not grow with the number of senders.
#pragma once

#include "core/events/state.h"

namespace starling {

LogHead head_of(const SenderLog& log, Instant now);

// Brings the log's share of the checksum up to date.
void update_checksum(LogState& state, Instant now, SenderLog& log);
void remove_from_checksum(LogState& state, SenderLog& log);
// Compares at the higher frequency for a while, because a peer may have missed events.
void compare_heads_soon(LogState& state, Instant now);
// Starts a comparison with `peer` now.
void compare_heads_with(LogState& state, const Endpoint& peer);
// Timer handler.
void compare_heads(LogState& state, Instant now);

void apply_log_summary(LogState& state, Instant now, const Endpoint& from,
                       const LogSummary& summary);

// Sends this shard's heads in the buckets of the bit mask `buckets`, or as many as a few packets
// hold.
void send_log_heads(LogState& state, Instant now, const Endpoint& to, std::uint64_t buckets);
void send_log_head(LogState& state, Instant now, const Endpoint& to, const SenderLog& log);
// Applies the entries whose logs this shard owns.
void apply_log_heads(LogState& state, Instant now, const Endpoint& from, const LogHeads& heads);
// Applies one head of a log that this shard owns. Returns the log if the head was new.
SenderLog* apply_log_head(LogState& state, Instant now, const LogHead& head);

}  // namespace starling
