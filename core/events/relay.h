// Forwards logs along the tree (core/swim/tree_position.h), with acks hop by hop.
//
// A parent has one link per log and child. It sends a log's packets in order, so a hole at the
// child means loss. The first packet after a pause requests an ack, and so do four packets per
// congestion window and the end of a burst. Without an ack, the parent retries, with another member
// of the branch if there is one. This one rule replaces dead relays and detects the loss of a last
// packet. Each log prefers different relays. A link is released 50 ms after its last packet, or
// later while the child repairs.
#pragma once

#include "core/events/state.h"

namespace starling {

// Makes this node responsible for the members that `depth` covers, from packet `first` on.
void begin_relay(LogState& state, Instant now, SenderLog& log, std::uint8_t depth,
                 std::uint64_t first);
// Sends the packets and retries that are due. Returns when to call it again; `now` if it ran out of
// tx buffers.
Instant relay_log(LogState& state, Instant now, SenderLog& log);
void apply_log_ack(LogState& state, Instant now, SenderLog& log, const LogAck& ack);
// Returns the number of packets of this node's log that no peer has acked, or that a current child
// has not.
std::uint64_t unacked_packets(LogState& state);
// Releases all links of the log.
void end_relay(LogState& state, SenderLog& log);

}  // namespace starling
