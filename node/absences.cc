#include "node/absences.h"

#include "core/api/log_place.h"
#include "core/base/hash.h"

namespace starling::node {

bool Absences::ends_long_absence(Instant now, const events::Member& event) {
  const std::uint64_t name = to_number(hash_name(event.name));
  if (event.change == MemberEventKind::failed) {
    const auto next = std::next(failed_at_.try_emplace(name, now).first);
    if (failed_at_.size() > members_max)
      failed_at_.erase(next == failed_at_.end() ? failed_at_.begin() : next);
  }
  if (event.change != MemberEventKind::join) return false;
  const auto failure = failed_at_.extract(name);
  // The margin covers the time before the detection and after the join.
  return failure && now - failure.mapped() >= log_head_lifetime - std::chrono::hours(1);
}

}  // namespace starling::node
