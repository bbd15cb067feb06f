// Converts Serf payloads to JSON: user messages, metadata, ack payloads and user state.
//
// protocol/serf sections 2, 4, 7, 11 and 14. Memberlist can carry any application's bytes, so each
// function first checks whether the input looks like Serf: a known first byte followed by a map.
// Other input is shown as bytes. Input that looks like Serf but fails to decode is an error. Any
// thread.
#pragma once

#include "agent/inspect/decode/values.h"

namespace starling::agent::decode {

// Each function returns the JSON shown above it, or payload_value() if the input is not from Serf.
//
// {"bytes", "serf": {"type", fields as on the wire}}; a relay includes its inner message.
Decoded<Json> user_payload_json(Bytes payload);
// {"bytes", "tags": {...}} or bytes; the bare role of old Serf versions appears as "text".
Decoded<Json> meta_json(Bytes meta);
// {"bytes", "coordinate": {...}} or bytes.
Decoded<Json> ack_payload_json(Bytes payload);
// {"bytes", "serf": {clocks, left members, status times, slots, events by slot}} or bytes.
Decoded<Json> user_state_json(Bytes state);

}  // namespace starling::agent::decode
