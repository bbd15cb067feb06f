// Debounces changes: fires after `quiet` without a change, or at the latest after the maximum wait
// since the first change. Value type.
#pragma once

#include <algorithm>
#include <expected>
#include <string>
#include <string_view>

#include "core/base/time.h"

namespace starling::agent {

struct SettlingTimes {
  Duration quiet = std::chrono::seconds(2);
  Duration most = std::chrono::seconds(10);
  // Parses "2s:10s". The error is a message for the user.
  static std::expected<SettlingTimes, std::string> from(std::string_view text);
};

class Debouncer {
 public:
  explicit Debouncer(const SettlingTimes& times) : times_(times) {}
  void changed(Instant now) {
    if (!moves_) first_ = now;
    moves_ = true;
    last_ = now;
  }
  // Returns true once per burst of changes, when the wait is over.
  bool rests(Instant now) {
    if (!moves_ || (now - last_ < times_.quiet && now - first_ < times_.most)) return false;
    moves_ = false;
    return true;
  }

 private:
  const SettlingTimes times_;
  bool moves_ = false;
  Instant first_{}, last_{};
};

}  // namespace starling::agent
