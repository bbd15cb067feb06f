#include "agent/health.h"

namespace starling::agent {

std::string_view Health::liveness_error(Instant now) const {
  return now - last_response_ > response_timeout ? "a shard has not responded for 5 seconds"
                                                 : std::string_view();
}

std::string_view Health::readiness_error(Instant now) const {
  if (leaving_) return "leaving the cluster";
  if (!started_) return "starting";
  if (!limit_error_.empty()) return limit_error_;
  if (!joins_tried_ && now - *started_ < join_time_max) return "joining the cluster";
  return liveness_error(now);
}

}  // namespace starling::agent
