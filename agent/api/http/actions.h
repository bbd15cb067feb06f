// HTTP actions: the RPC commands that change a cluster, each as a POST with a JSON body.
//
// A thin wrapper around Backend. Every route requires the token. The status is 400 for an invalid
// request, 409 for a rejected command and 504 for a timeout; the last two carry Serf's error text.
// Control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/api/http/routes.h"
#include "agent/base/event_loop.h"

namespace starling::agent {

// `backend` and `loop` must outlive the routes. A client that disconnects while it waits for query
// responses is detected within twice `keepalive_interval`.
void add_actions(HttpRoutes& routes, Backend& backend, EventLoop& loop,
                 Duration keepalive_interval = std::chrono::seconds(15));

}  // namespace starling::agent
