// LogPlace: how far the application has read one sender log. A node that saves its places can
// resume after a restart; see EventReader::take_places() and EventOptions::places. A plain value.
#pragma once

#include <cstdint>

#include "core/base/time.h"
#include "wire/log_messages.h"

namespace starling {

struct LogPlace {
  LogId log;
  std::uint64_t epoch = 0;
  LogPosition position = {};  // precedes the packet in which the next event starts
  std::uint16_t offset = 0;   // the bytes of that packet that were read
  std::uint16_t taken = 0;    // the events that start in them, except auxiliary ones
  Instant appended_at{};      // no earlier packet was appended later
  std::uint16_t nonce = 0;    // LogData::nonce of the previous packet
};

}  // namespace starling
