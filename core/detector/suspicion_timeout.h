// Suspicion timeout: decides whether a suspected member is declared dead. This ends the suspicion
// mechanism of SWIM (Das, Gupta, Motivala 2002); see protocol/memberlist section 13.
//
// An expired suspicion only shows that this node received no refutation. One probe timeout before
// the suspicion expires, the node therefore sends the suspect a ping with the suspect message, and
// requests a quorum probe (quorum_probe.h):
// - Any ack restarts the suspicion, which the member must still refute.
// - With a majority, the first accuser declares the member dead at the same time as in memberlist.
// - Without a majority, the member is marked failed on this node only (an unconfirmed death).
//
// The node that started the suspicion decides first. The other accusers, and then all other nodes,
// wait for its dead message. Otherwise a cluster of 1,000 nodes would run 1,000 probes per death.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Arms the timer of a suspicion that has started or was confirmed, and now expires at `ends`.
void schedule_suspicion(DetectorState& detector, Instant now, Slot slot, Instant ends);
// Cancels the timer and the quorum probe of a suspicion that is about to be forgotten.
void cancel_suspicion(DetectorState& detector, Instant now, Slot slot);
// Sends a ping and the suspect message, so that the ack can carry the refutation.
void notify_suspect(DetectorState& detector, Instant now, Slot slot);
// Timer handler of a suspicion.
void suspicion_due(DetectorState& detector, Instant now, Slot slot);
void apply_suspicion_outcome(DetectorState& detector, Instant now,
                             const detector_messages::QuorumOutcome& outcome);

// Records an unanswered ping to a suspect. However late its ack arrives, it shows that the member
// is slow, not dead.
void await_late_ack(DetectorState& detector, const AwaitedAck& ping);
// Restarts the suspicion that the ack belongs to. Returns false if the ack was not awaited.
bool apply_late_ack(DetectorState& detector, Instant now, SequenceNumber sequence);

}  // namespace starling
