// Formats a msgpack value as Go's %#v prints it after Serf's RPC client has decoded it. `monitor`
// prints events in this format.
#pragma once

#include <string>

#include "wire/base/types.h"

namespace starling::agent::cli {

// Returns one "<TAB>Key: value" line for each entry of a map, in the order received.
Decoded<std::string> format_event(Bytes value);

}  // namespace starling::agent::cli
