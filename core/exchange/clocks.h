// Lamport clocks for a node without streams, which gets no push/pull to bring them.
//
// With a clock that is far behind, its events, its queries and its leave would be too old for
// everybody else. So its join waits for them, and it asks again whenever it compares tables. The
// answer is as long as the question. Front lane only.
#pragma once

#include "core/node/node.h"

namespace starling {

void ask_for_clocks(Node& node, const Endpoint& peer);
void tell_clocks(Node& node, const Endpoint& to, SyncCookie cookie);
// An answer that has shown our cookie. `dial`: of the join that asked, if one did.
void take_clocks(Node& node, Instant now, const RumourClocks& theirs, const DialOptions& dial = {});
// The part of it that a push/pull brings in the same way: where the past of events ends.
void take_event_clock(Node& node, Instant now, LamportTime time, const DialOptions& dial);

}  // namespace starling
