// Checks a partial verdict (Dead::partial) before this node applies it.
//
// This node may be among the members that did not vote, and still reach the accused: it was on the
// same side of a short partition, or it is the only link between two zones. It therefore pings the
// accused, and holds the verdict for 1/32 of the detection time. An ack overrules it. The node
// forwards the verdict at once, so that the delays of the gossip's hops do not add up.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Handles a peer's dead message about a member that this shard owns.
void receive_verdict(DetectorState& detector, Instant now, const Dead& dead);
// Returns false unless the ack responds to the ping for a held verdict.
bool apply_verdict_ack(DetectorState& detector, Instant now, SequenceNumber sequence);
// Timer handler. Sends the pings, and applies the verdicts that are due.
void verdicts_due(DetectorState& detector, Instant now);

}  // namespace starling
