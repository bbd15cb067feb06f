// The KV store over HTTP: the routes under /v1/kv and the stream topic `kv`.
//
// A key or value that is not valid UTF-8 is given as key_base64 or value_base64.
// Writes require the token. The status is 400 for an invalid request, 404 for an absent key, 507 if
// the store is full, and 503 if the replica is not ready or busy. Control thread only.
#pragma once

#include "agent/api/http/event_stream.h"
#include "agent/api/http/routes.h"
#include "agent/host/kv_manager.h"

namespace starling::agent {

// `store` must outlive the routes and the streams.
void add_kv_routes(HttpRoutes& routes, EventStreams& streams, KvManager& store);

}  // namespace starling::agent
