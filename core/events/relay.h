// Forwards logs along the tree (core/swim/tree_position.h), with acks hop by hop.
//
// A parent has one link per log and child, and a peer that requests a repair gets one too. The
// links to one peer share a Path, and each resends its lost packets (core/transport/flight.h). If
// no packet is acked, the parent tries another member of the branch, and finally abandons the link
// with a warning. Each log prefers different relays. A link is released 50 ms after its last
// packet, or later while the child repairs.
#pragma once

#include "core/events/state.h"

namespace starling {

// Makes this node responsible for the members that `depth` covers, from packet `first` on.
// The sender passes 0, and a relay LogData::depth.
void begin_relay(LogState& state, Instant now, SenderLog& log, std::uint8_t depth,
                 std::uint64_t first);
// Sends the packets and retries that are due. Returns when to call it again; `now` if it ran out of
// tx buffers.
Instant relay_log(LogState& state, Instant now, SenderLog& log);
// Queues the requested packets from number `start` on, unless a link to that peer has them already.
// Returns LogStatus::coming.
std::uint64_t serve_packets(LogState& state, Instant now, const Endpoint& to, SenderLog& log,
                            const LogRequest& request, std::uint64_t start);
// Queues the last packets before `end` for a custodian that has skipped them, unless a repair to
// that peer is running. `end` must not exceed SenderLog::complete.
void backfill_log(LogState& state, Instant now, const Endpoint& to, SenderLog& log,
                  std::uint64_t end);
void apply_log_ack(LogState& state, Instant now, const Endpoint& from, SenderLog& log,
                   const LogAck& ack);
// Returns the number of packets of this node's log that no peer has acked, or that a current child
// has not.
std::uint64_t unacked_packets(LogState& state, const OwnLog& own);
// Releases all links of the log.
void end_relay(LogState& state, SenderLog& log);

}  // namespace starling
