// Absences: finds the members that return so long after their failure that the heads of their
// side's logs have expired (log_head_lifetime). The member table has reaped them by then.
//
// Single-threaded.
#pragma once

#include <map>

#include "core/api/events.h"

namespace starling::node {

class Absences {
 public:
  // A further failure displaces an arbitrary one. One member suffices to show a partition.
  static constexpr std::size_t members_max = 1'024;

  // Takes each member event. Returns true if it ends such an absence.
  bool ends_long_absence(Instant now, const events::Member& event);

 private:
  std::map<std::uint64_t, Instant> failed_at_;  // by the hash of the name
};

}  // namespace starling::node
