#include "agent/status/health.h"

namespace starling::agent {

using member::JoinState;

std::string_view Health::liveness_error(Instant now) const {
  return now - last_response_ > response_timeout ? "a shard has not responded for 5 seconds"
                                                 : std::string_view();
}

void Health::set_join(Instant now, JoinState state, std::string_view refusal) {
  was_first_member_ = is_first_member(now);
  join_ = state;
  if (state == JoinState::refused) refusal_ = "join not acknowledged: " + std::string(refusal);
}

// The first member of a cluster has no peer to wait for, and stays ready while the second joins.
bool Health::is_first_member(Instant now) const {
  if (was_first_member_ || source_ == PeerSource::none) return true;
  const bool alone = join_ == JoinState::alone || join_ == JoinState::own_seed;
  if (alone && progress_().joined_fleet) return true;  // the only member of its cell
  if (source_ == PeerSource::targets) return join_ == JoinState::own_seed;
  return source_ == PeerSource::mdns && alone && started_ && now - *started_ >= join_time_max;
}

// A rolling replacement stops the next agent once this one is ready. The first member of a cell
// loads the store from other cells.
bool Health::is_loading_kv(Instant now) const {
  const Progress progress = progress_();
  if (progress.expects_fleet || progress.joined_fleet) return !progress.kv_ready;
  return progress.kv_loading && !is_first_member(now);
}

ViewStatus Health::table(Instant now) const {
  const bool alone = join_ == JoinState::alone || join_ == JoinState::own_seed;
  if (alone && !is_first_member(now))
    return {.incomplete = "joining the cluster: no peer has sent its member list", .loading = true};
  if (!limit_error_.empty()) return {.incomplete = limit_error_};
  if (join_ == JoinState::loading)
    return {.incomplete = "loading the member list", .loading = true};
  return remote_view_();
}

std::string_view Health::startup_error(Instant now) const {
  if (leaving_) return "leaving the cluster";
  if (!started_) return "starting";
  const bool joining = !joins_tried_ || join_ == JoinState::loading || is_loading_kv(now);
  if (joining && now - *started_ < join_time_max) return "joining the cluster";
  return liveness_error(now);
}

std::string_view Health::readiness_error(Instant now) const {
  if (leaving_ || !started_) return startup_error(now);
  if (const std::string_view error = table(now).incomplete; !error.empty()) return error;
  if (join_ == JoinState::refused) return refusal_;
  if (join_ == JoinState::unconfirmed && !is_first_member(now))
    return "waiting for a peer to acknowledge this member";
  if (is_loading_kv(now)) return "loading the KV store";
  return startup_error(now);
}

}  // namespace starling::agent
