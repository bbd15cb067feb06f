// The file with the user events and gaps that the application had not read when its managed node
// stopped. It takes the place of the agent's queued scripts, as node::Node::handlers_file.
//
//   version u8, events, hash u64
#pragma once

#include "lib/c/pending_events.h"

namespace starling::capi {

// Empties `pending`, and returns the file's content.
std::string save_unread(PendingEvents& pending);
// Queues the events of `content`. Returns false, and queues none, if it is damaged.
bool restore_unread(std::string_view content, PendingEvents& pending);

}  // namespace starling::capi
