// Appends the application's events to this node's log. Shard 0 only.
//
// Events form a byte stream (wire/log_event.h). A packet is closed when it is full and at the end
// of each batch of commands, so there is no send timer, and batches form by themselves under load.
// A new packet is opened only within the limits of flow control, of the local application's
// progress and of the configured byte rate.
//
// Serf members remember 512 Lamport times, and their gossip carries about 50 events a second. An
// event therefore gets a Serf copy and a time of its own only within a budget. Other events carry
// the current time and do not advance it, so a burst cannot displace other members' events.
//
// The log's epoch is the event clock at its first event. A join sets that clock beyond the events
// of earlier runs. If the node still learns of an earlier run with the same or a higher epoch, it
// raises its own. No wall clock and no stored state is involved.
#pragma once

#include "core/api/commands.h"
#include "core/events/state.h"

namespace starling {

// The budget for Serf copies: a burst of half of Serf's buffer, then one per interval.
inline constexpr std::uint32_t serf_copy_burst = 256;
inline constexpr Duration serf_copy_interval = std::chrono::milliseconds(20);

// Two live nodes with one name would otherwise raise their epochs in a tight loop.
inline constexpr Duration epoch_change_interval = std::chrono::seconds(1);

// Returns the log of `own`, which it creates if necessary.
SenderLog& own_log(LogState& state, OwnLog& own, Instant now);
// Returns a value that a node does not repeat after a revert of its memory.
std::uint32_t packet_nonce(Instant now, std::uint64_t salt);

// Starts a batch of append_event() calls. end_append() must follow in the same poll.
void begin_append(LogState& state, OwnLog& own, Instant now);
// Appends an event whose size has been checked, or its next part, and completes the command once
// all of it is in the log. Returns false if the command must be passed again in a later batch.
bool append_event(LogState& state, OwnLog& own, Instant now, std::uint64_t request_id,
                  const commands::UserEvent& command);
void end_append(LogState& state, OwnLog& own, Instant now);
// Raises the epoch if an earlier run requires it. Returns when to call it again.
Instant raise_epoch(LogState& state, OwnLog& own, Instant now);
// Sends the last packet of this node's log to all children again, or else an empty one.
void resend_end_of_log(LogState& state, OwnLog& own, Instant now);

}  // namespace starling
