// The protocol components of one shard, to which its input is dispatched.
#pragma once

#include "core/detector/detector.h"
#include "core/events/sender_logs.h"

namespace starling {

struct Components {
  Detector& detector;
  SenderLogs& logs;
};

}  // namespace starling
