// Sends one user event, for callers that do not pipeline. Control thread only.
#pragma once

#include <functional>
#include <string_view>

#include "agent/api/backend.h"

namespace starling::agent {

using SingleEventDone = std::function<void(const Error& error, std::string_view warning)>;

// Keeps `request` until the backend accepts it. Calls `done` once, during the call or later, with
// the arguments of EventSender::on_done().
void send_single_event(Backend& backend, EventRequest request, SingleEventDone done);

}  // namespace starling::agent
