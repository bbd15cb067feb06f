// Maps the sequence number of an ack to the hosted member whose probe is waiting for it.
//
// Each hosted member runs one probe at a time (protocol/memberlist section 11). The index is keyed
// by the low bits of the sequence number.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Allocates and registers a sequence number for the member's next probe. Skips numbers that collide
// with a running probe; at least half of the index is always free.
SequenceNumber sequence_for(DetectorState& detector, const Hosted& member);
// Returns the hosted member that is running the probe with this number, or nullptr.
Hosted* prober(DetectorState& detector, SequenceNumber sequence);
// Ends a probe without a result.
void end_probe(DetectorState& detector, Hosted& member);
// Records an ack to the TCP fallback ping.
void stream_ping_acked(DetectorState& detector, SequenceNumber sequence);

}  // namespace starling
