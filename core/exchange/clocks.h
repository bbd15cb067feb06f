// Lamport clocks for a node without streams, which gets no push/pull to bring them.
//
// With a clock that is far behind, its queries and its leave would be too old for everybody else.
// It asks whenever it joins or compares tables. The clock of events comes with their lists
// (exchange/event_ids.h). The answer is as long as the question. Front lane only.
#pragma once

#include "core/node/node.h"

namespace starling {

void ask_for_clocks(Node& node, const Endpoint& peer);
// Answers a question, or takes an answer that shows our cookie.
void take_clocks(Node& node, const Endpoint& from, SyncCookie cookie, const RumourClocks& message);

}  // namespace starling
