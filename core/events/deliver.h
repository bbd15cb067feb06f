// Passes the packets of each log to the application, in order, and reports skipped ones as gaps.
//
// The runs of one sender are delivered in the order of their epochs. A log is late if a run with
// the same or a higher epoch has already started, or a run whose packets are newer. Its sender may
// have restarted with too low an epoch, so this member tells the sender, which then raises it
// (append.h). If the log is still late after five seconds, it belongs to an earlier run, and its
// remaining events become a gap.
#pragma once

#include "core/events/state.h"

namespace starling {

// Writes complete packets to the log ring while it has space. Returns when to call it again.
Instant deliver_log(LogState& state, Instant now, SenderLog& log);
// Counts the undelivered events of a log that is being evicted, and reports them if possible.
void abandon_delivery(LogState& state, Instant now, SenderLog& log);

}  // namespace starling
