// Requests the missing packets of a log, and serves such requests.
//
// A member has one request pending per log. It asks its parent twice, then a random peer, then the
// sender, and stays with any peer that helps. That peer sends the packets on a link (relay.h).
// The member gives up on a hole in two cases, and then delivers
// a gap:
// - Three responses, one of them from the sender, say that the packets are evicted.
// - No peer has supplied them for five seconds, and the sender has failed or lacks them, or three
//   responses say that they are evicted. If no later packet waits, the member waits for a minute.
#pragma once

#include "core/events/state.h"

namespace starling {

// Sends a request if one is due. Returns when to call it again.
Instant repair_log(LogState& state, Instant now, SenderLog& log);
// Call when the first missing packet has arrived.
void note_repair_progress(LogState& state, Instant now, SenderLog& log);
// Responds to a request.
void apply_log_request(LogState& state, Instant now, const Endpoint& from,
                       const LogRequest& request);
void apply_log_status(LogState& state, Instant now, SenderLog& log, const LogStatus& status);

}  // namespace starling
