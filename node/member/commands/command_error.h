// Converts the result of an engine command into an error message for the client.
#pragma once

#include <string>
#include <string_view>

#include "core/api/events.h"
#include "node/error.h"

namespace starling::member {

// Returns an empty string on success, otherwise the message from protocol/serf sections 8, 9 and
// 17. Returns `on_timeout` if a broadcast was not sent in time.
Error command_error(const events::Done& answer, std::string_view on_timeout);

}  // namespace starling::member
