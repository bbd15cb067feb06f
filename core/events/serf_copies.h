// Serf copies: the events of a log that also travel as Serf user events.
//
// The sender marks an event that fits Serf's limits (append.h). Every member puts such an event
// into Serf's buffer, for push/pull, replay and traces, and gossips it while the cluster has Serf
// members. The copy carries its log position (EventPart::log). A starling member that receives the
// copy does not deliver it, but takes it as news of the log's head.
#pragma once

#include "core/events/messages.h"

namespace starling {

// Passes the marked events in the log's complete packets to shard 0.
void extract_serf_copies(LogState& state, Instant now, SenderLog& log);
// Stores a copy and queues it for gossip. Shard 0 only.
void store_serf_copy(LogState& state, Instant now, const log_shard_messages::SerfCopy& copy);

}  // namespace starling
