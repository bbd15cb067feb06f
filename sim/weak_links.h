// An experiment with members that lose most inbound datagrams, or all of them intermittently.
//
// memberlist shows such a member as alive, or flaps for as long as the loss lasts. The goal is to
// mark the faulty members as failed and keep the healthy ones alive (Suresh et al. 2018, "Stable
// and Consistent Membership at Scale with Rapid"). Single-threaded.
#pragma once

#include <cstdint>

#include "core/base/time.h"
#include "core/swim/detect_time.h"

namespace starling::sim {

struct WeakLinkOptions {
  std::size_t nodes = 128;
  std::size_t weak = 2;
  double loss = 0.8;  // loss of datagrams sent to the weak members
  Duration bad{};     // the loss alternates between on and off at this interval; zero: always on
  Duration length = std::chrono::minutes(5);
  std::uint64_t seed = 1;
  DetectTime within;  // detection time of all members
};

struct WeakLinkReports {
  double weak_shown_failed = 0;  // share of the time that healthy members show a weak one as failed
  double changes_per_minute = 0;     // status changes of a weak member, as seen by a healthy one
  std::uint64_t healthy_failed = 0;  // failures of healthy members reported by healthy members
};

WeakLinkReports run_weak_links(const WeakLinkOptions& options);

}  // namespace starling::sim
