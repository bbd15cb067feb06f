// Receives the packets of other senders' logs, and adds logs to the table.
//
// A log that this node sees for the first time starts at packet 0. The node then skips the packets
// that were appended before its join, as soon as their age shows that. It delivers all later ones.
#pragma once

#include "core/events/state.h"

namespace starling {

// Returns the log with this id, and raises its epoch to `epoch`. Adds the log if necessary, which
// may evict the least recently active one. This shard must own the log.
SenderLog& find_or_add_log(LogState& state, Instant now, const LogId& id, std::uint64_t epoch);
// Stores the packet, takes over the duty to relay it, and acks it if requested.
void apply_log_data(LogState& state, Instant now, const Endpoint& from, const LogData& data);
void apply_log_probe(LogState& state, const Endpoint& from, const LogProbe& probe);
// Tells the parent when a repair has filled a hole.
void notify_parent(LogState& state, SenderLog& log);

}  // namespace starling
