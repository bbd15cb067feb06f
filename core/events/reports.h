// Reports this member's delivery progress to the senders of busy logs (flow_control.h).
//
// The members of a log's sample report after each eighth of a window, and every 50 ms. A member
// outside the sample reports only once it is a window behind the slowest reporter. It
// starts with a probability that doubles every 50 ms, so that few such members report at once. A
// member that has delivered a gap does not report for 30 s.
#pragma once

#include "core/events/state.h"

namespace starling {

// How long a log counts as busy after its last packet with a window.
inline constexpr Duration log_busy_time = std::chrono::seconds(2);

// Takes the sender's window and slowest position from a received packet.
void note_flow_window(SenderLog& log, Instant now, const LogData& data);
// Advances LogReporting::consumed, unless the log is busy and a consumer lags. Returns it.
std::uint64_t note_consumed(const LogState& state, SenderLog& log);
// Counts the log among the node's busy logs, or stops counting it.
void set_busy(LogState& state, SenderLog& log, bool busy);
// Sends a report if one is due. Returns when to call it again.
Instant report_log(LogState& state, Instant now, SenderLog& log);

}  // namespace starling
