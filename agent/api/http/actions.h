// HTTP actions: the RPC commands that change a cluster, each as a POST with a JSON body.
//
// agent/api/operation_table.cc declares them, and http_error() chooses the status of a failure.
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
