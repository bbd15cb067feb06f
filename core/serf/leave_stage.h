// The stages of this node's graceful leave.
#pragma once

#include <cstdint>

namespace starling {

// protocol/serf section 8.
enum class LeaveStage : std::uint8_t {
  none,
  intent,     // broadcasting the leave intent
  dead,       // broadcasting memberlist's dead message about the local member
  propagate,  // waiting for peers to forward the messages
  left,
};

}  // namespace starling
