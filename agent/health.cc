#include "agent/health.h"

namespace starling::agent {

std::string_view Health::sickness(Instant now) const {
  return now - answered_ > answer_time_max ? "a shard has not responded for 5 seconds"
                                           : std::string_view();
}

std::string_view Health::unreadiness(Instant now) const {
  if (leaving_) return "leaving the cluster";
  if (!started_) return "starting";
  if (!joins_tried_ && now - *started_ < join_time_max) return "joining the cluster";
  return sickness(now);
}

}  // namespace starling::agent
