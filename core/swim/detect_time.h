// DetectTime: how soon the failure of a member is to be known everywhere.
//
// A member says so itself, by its tag `detect`: "1s", "500ms", and "1s,trial" where verdicts are to
// be counted and told of, and nothing else. Without the tag memberlist's probes alone find out, as
// ever. Values and pure functions; what is done with them is in rounds/heartbeat.h.
#pragma once

#include <optional>
#include <string_view>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::string_view detect_tag = "detect";

struct DetectTime {
  // Others are taken for the nearest of these.
  static constexpr Duration least = std::chrono::milliseconds(20);
  static constexpr Duration most = std::chrono::minutes(1);

  Duration within{};  // zero: none
  bool dry_run = false;

  explicit operator bool() const { return within > Duration::zero(); }
  // Whether anything may follow from it.
  bool binds() const { return within > Duration::zero() && !dry_run; }
  friend bool operator==(const DetectTime&, const DetectTime&) = default;
};

// Numbers with units from "ns" to "m", as Go writes durations. nullopt: the text means nothing.
std::optional<DetectTime> detect_time_from(std::string_view text);
// What a member's metadata says; none when it says nothing that can be understood.
DetectTime detect_time_of(Bytes meta);

}  // namespace starling
