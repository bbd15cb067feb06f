// Accepts the liveness connections that observers hold open to detect this process's exit.
//
// The connections stay idle; the kernel closes them when the process exits
// (detector/liveness_dial.h). Each starts as a normal session, subject to the usual deadline and
// admission policy. It is taken over once its first message has arrived, which requires the cluster
// key. The limits are LivenessConnections::inbound_max in total and LivenessConnections::source_max
// per source. Beyond them the stream is closed, and the observer relies on heartbeats alone.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Takes over the stream of a session that received a LivenessHello. Returns false at a limit.
bool accept_liveness(DetectorState& detector, const LivenessStream& stream);
// Closes all inbound connections. Observers reconnect at once, and so authenticate again.
void close_inbound_liveness(DetectorState& detector);
// Returns false if the stream is not an inbound liveness connection.
bool apply_inbound_liveness_event(DetectorState& detector, const StreamEvent& event);

}  // namespace starling
