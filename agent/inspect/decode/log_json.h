// Describes the messages of the sender logs (wire/log_messages.h) as JSON. Pure functions; any
// thread. Input is untrusted.
#pragma once

#include "agent/inspect/decode/message_json.h"
#include "wire/log_messages.h"

namespace starling::agent::decode {

// Expects the bytes after the type byte. A data packet lists the events that start in it. An event
// that continues in the next packet is shown only by its size.
DescribedMessage log_message_json(Bytes body);

}  // namespace starling::agent::decode
