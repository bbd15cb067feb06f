// What the other lanes of this node have to say, and which lane a command is for.
#pragma once

#include "core/api/budget.h"
#include "core/node/node.h"

namespace starling {

// Takes mail while the outbox can hold answers. True when there may be more.
bool apply_mails(Node& node, Instant now, const Budget& budget = {});

// Whether the front lane may take a command now: its answer can be kept, whichever lane gives it,
// and the other lanes have room for what it makes them do.
bool takes_commands(const Node& node);
// A command that arrived at the front lane: done here, or sent to the lane that owns its subject.
void route_command(Node& node, Instant now, Bytes record);

}  // namespace starling
