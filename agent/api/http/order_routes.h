// The HTTP routes of ordered events: publish, follow, and the cursors of named consumers.
//
// A follower has its own order::Consumer, which is read only as fast as the client reads, so the
// agent buffers at most one chunk or one event for it. docs/reference/http-api.md describes the
// parameters and the responses. Control thread only.
#pragma once

#include "agent/api/backend.h"
#include "agent/api/http/routes.h"
#include "agent/base/event_loop.h"

namespace starling::agent {

// Each follower can buffer one event of 8 MiB as JSON. Further requests get status 503.
inline constexpr long http_followers_max = 16;

// `backend` and `loop` must outlive the routes and the bodies of their responses.
void add_order_routes(HttpRoutes& routes, Backend& backend, EventLoop& loop);

}  // namespace starling::agent
