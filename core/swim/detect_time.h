// DetectTime: the target time for the cluster to detect a member's failure.
//
// A member sets it in its own `detect` tag, for example "1s" or "500ms". With the suffix
// ",dry-run", heartbeat failures are only counted and logged. With the value "off", only
// memberlist's probes detect the failure. This file has the value type and its parsers;
// detector/heartbeat.h acts on the value.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::string_view detect_tag = "detect";

struct DetectTime {
  // Parsed times are clamped to this range.
  static constexpr Duration within_min = std::chrono::milliseconds(20);
  static constexpr Duration within_max = std::chrono::minutes(1);

  Duration within{};  // zero if the member has no detection time
  bool dry_run = false;

  explicit operator bool() const { return within > Duration::zero(); }
  // Returns true if missed heartbeats can mark the member as failed.
  bool is_enforced() const { return within > Duration::zero() && !dry_run; }
  friend bool operator==(const DetectTime&, const DetectTime&) = default;
};

// Parses a Go-style duration with units from "ns" to "m", optionally followed by ",dry-run".
// Returns nullopt if the text is invalid or the duration is zero.
std::optional<DetectTime> detect_time_from(std::string_view text);
// Returns the detection time in a member's metadata, `untagged` if the tag is absent, or an empty
// value if it is "off" or invalid.
DetectTime detect_time_of(Bytes meta, DetectTime untagged = {});
// Returns true if a member's metadata has any of the tags in `exempt`, each given as "key=value".
bool is_detect_exempt(Bytes meta, std::span<const std::string> exempt);

}  // namespace starling
