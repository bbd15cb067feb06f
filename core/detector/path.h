// The state of the path from this observer to a member (PathState), as heartbeats measure it.
//
// A member whose path is not healthy is degraded: it stays alive, and the application receives
// TraceKind::path_degraded with the detection time in effect.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Updates the row's round trip, loss and doublings for an ack to its open heartbeat, and closes the
// heartbeat. `first_ping` is true if the ack is for the first ping, not for a retry.
void measure_path(HeartbeatTarget& row, Instant now, bool first_ping);
// Call before measure_path() for an ack that names the member's run. The silence before a new run
// was downtime, so the pauses that this observer has learned are discarded.
void note_run(HeartbeatTarget& row, std::uint32_t run);
// Discards the measurements, because the member has a new address.
void forget_path(HeartbeatTarget& row);

// Returns the time within which this observer detects the member's failure, or zero if the observer
// leaves that to SWIM.
Duration detect_time_in_effect(const HeartbeatTarget& row);
PathState path_state(const HeartbeatTarget& row);

// Reports the path if it has changed, or if it is degraded and path_report_interval has passed.
void report_path(DetectorState& detector, Instant now, HeartbeatTarget& row);
// Withdraws the report of a degraded path, because the member is gone or no longer observed.
void withdraw_path_report(DetectorState& detector, Instant now, HeartbeatTarget& row);

}  // namespace starling
