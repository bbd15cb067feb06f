#include "node/member/join/join_monitor.h"

#include <algorithm>

namespace starling::member {

std::string_view JoinMonitor::refusal() const {
  return listed_elsewhere_
             ? "a peer lists this name at another address; rename this member, or force-leave the "
               "old one"
             : "no peer lists this member; check the peers' logs for a full table or a rejected "
               "merge, and that they can reach the advertised address";
}

void JoinMonitor::on_peer() {
  // A table that doubles may have received a sample of a larger cluster.
  if (state_ != JoinState::joined || members_.size() > 2 * rows_polled_) poll();
}

void JoinMonitor::on_join(bool reached_all) {
  reached_all_ = reached_all;
  poll();
}

void JoinMonitor::poll() {
  poll_again_ = std::exchange(polling_, true);
  if (poll_again_) return;
  rows_polled_ = members_.size();
  context_.commands.request_stats([this](const starling::Stats* stats) {
    const JoinState before = state_;
    if (stats != nullptr) state_ = evaluate(*stats);
    if (state_ == JoinState::refused && before != state_)
      context_.log.warn("agent: Join not acknowledged: {}", refusal());
    if (state_ == JoinState::joined && before == JoinState::refused)
      context_.log.info("agent: Join acknowledged: a peer now lists this member");
    if (on_update_) on_update_();
    polling_ = stats == nullptr || poll_again_ || state_ == JoinState::loading ||
               (state_ != JoinState::joined && stats->members_alive > stats->hosted_alive);
    if (!polling_) return;
    const std::chrono::milliseconds pause(state_ == JoinState::refused ? 1000 : 100);
    context_.timers.after(pause, [this] {
      polling_ = false;
      poll();
    });
  });
}

JoinState JoinMonitor::evaluate(const starling::Stats& stats) {
  const std::optional<Instant> since = std::exchange(unconfirmed_since_, std::nullopt);
  listed_elsewhere_ = stats.join.listed_elsewhere;
  has_table_ |= stats.join.table_received;
  // These statistics may be older than the join if another poll is due.
  reached_only_self_ |= reached_all_ && !poll_again_ && !has_table_ && !listed_elsewhere_;
  if (stats.join.table_loading) {
    rows_expected_ = UINT32_MAX;
    return JoinState::loading;
  }
  if (!stats.join.table_received) return JoinState::alone;
  // The engine delays member events while the event ring is full.
  rows_expected_ = std::min(rows_expected_, stats.members);
  if (members_.size() < rows_expected_) {
    poll_again_ = true;
    return state_;
  }
  rows_expected_ = 0;
  if (stats.join.listed) return JoinState::joined;
  if (stats.members_alive == stats.hosted_alive) return JoinState::alone;
  const Instant now = context_.host.now();
  unconfirmed_since_ = since.value_or(now);
  return now - *unconfirmed_since_ < timeout_ ? JoinState::unconfirmed : JoinState::refused;
}

}  // namespace starling::member
