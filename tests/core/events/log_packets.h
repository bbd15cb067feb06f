// Builds log packets by hand.
#pragma once

#include <string>

#include "core/swim/tree_position.h"
#include "wire/log_event.h"
#include "wire/log_messages.h"

namespace starling::test {

// Returns a packet with one event. `record` holds its bytes.
inline LogData one_event_packet(LogId log, std::uint64_t epoch, std::uint64_t number,
                                std::string_view payload, std::string& record) {
  LogEventPrefix prefix;
  record = as_text(encode_log_event_prefix({.name = "e", .payload = as_bytes(payload)}, prefix));
  record += "e" + std::string(payload);
  return {.log = log,
          .epoch = epoch,
          .position = {number, number},
          .starts = 1,
          .depth = tree_leaf_depth,
          .bytes = as_bytes(record)};
}

}  // namespace starling::test
