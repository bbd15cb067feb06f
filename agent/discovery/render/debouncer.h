// Debounces changes: fires once `quiet` has passed without a change, but at most `wait_max` after
// the first change. Value type.
#pragma once

#include <algorithm>
#include <expected>
#include <string>
#include <string_view>

#include "core/base/time.h"

namespace starling::agent {

struct DebounceTimes {
  Duration quiet = std::chrono::seconds(2);
  Duration wait_max = std::chrono::seconds(10);
  // Parses "2s:10s". The error is a message for the user.
  static std::expected<DebounceTimes, std::string> from(std::string_view text);
};

class Debouncer {
 public:
  explicit Debouncer(const DebounceTimes& times) : times_(times) {}
  void changed(Instant now) {
    if (!pending_) first_ = now;
    pending_ = true;
    last_ = now;
  }
  // Returns true once per burst of changes, when the wait is over.
  bool should_fire(Instant now) {
    if (!pending_ || (now - last_ < times_.quiet && now - first_ < times_.wait_max)) return false;
    pending_ = false;
    return true;
  }

 private:
  const DebounceTimes times_;
  bool pending_ = false;
  Instant first_{}, last_{};
};

}  // namespace starling::agent
