// LogPlace: how far the application has read one sender log. A node that saves its places can
// resume after a restart; see EventReader::take_places() and EventOptions::places. A plain value.
#pragma once

#include <cstdint>

#include "core/base/time.h"
#include "wire/log_messages.h"

namespace starling {

// Peers announce a log for this long after its last packet.
inline constexpr std::chrono::days log_head_lifetime{30};
// The clocks of two members measure one age equally, within this fraction.
inline constexpr int age_drift_divisor = 1'000;

struct LogPlace {
  LogId log;
  std::uint64_t epoch = 0;
  LogPosition position = {};  // precedes the packet in which the next event starts
  std::uint16_t offset = 0;   // the bytes of that packet that were read
  std::uint16_t taken = 0;    // the events that start in them, except auxiliary ones
  Instant appended_at{};      // no earlier packet was appended later
  std::uint16_t nonce = 0;    // LogData::nonce of the previous packet
  bool old = false;           // all earlier packets precede the join, and so may later ones
  Endpoint origin = {};       // LogOrigin::at
};

// The time between two runs, by the wall clock. It is part of the age of each resumed place.
struct Downtime {
  // A later step of the cluster time is no evidence of a longer downtime.
  static constexpr Duration deficit_time = std::chrono::minutes(10);

  Duration length{};
  std::uint64_t end_us = 0;  // the cluster time at the start, if `length` is right

  // Returns by how much `length` is too high if the cluster time is `now_us` at `uptime`.
  Duration excess(std::uint64_t now_us, Duration uptime) const {
    using std::chrono::microseconds;
    const std::uint64_t expected_us = end_us + static_cast<std::uint64_t>(uptime / microseconds(1));
    return microseconds(std::min(expected_us - std::min(expected_us, now_us),
                                 static_cast<std::uint64_t>(length / microseconds(1))));
  }
  // The same if `length` is too low.
  Duration deficit(std::uint64_t now_us, Duration uptime) const {
    using std::chrono::microseconds;
    const std::uint64_t expected_us = end_us + static_cast<std::uint64_t>(uptime / microseconds(1));
    return microseconds(end_us == 0 ? 0 : now_us - std::min(expected_us, now_us));
  }
};

}  // namespace starling
