#include "node/member/join/join_monitor.h"

#include <algorithm>

namespace starling::member {

JoinMonitor::JoinMonitor(Context& context, const MembersMirror& members,
                         const EngineOptions& options)
    : context_(context),
      members_(members),
      timeout_(refused_after_probes * options.swim.probe_interval),
      loads_reported_(options.shards),
      update_(context, [this] {
        evaluate();
        if (on_update_) on_update_();
      }) {}

std::string_view JoinMonitor::refusal() const {
  return evidence_.listed_elsewhere
             ? "a peer lists this name at another address; rename this member, or force-leave the "
               "old one"
             : "no peer lists this member; check the peers' logs for a full table or a rejected "
               "merge, and that they can reach the advertised address";
}

void JoinMonitor::on_progress(const events::JoinProgress& progress) {
  const bool listed = evidence_.listed || progress.evidence.listed;
  if (progress.shard == 0) evidence_ = progress.evidence;
  evidence_.listed = listed;
  loads_reported_[progress.shard] = progress.loads_reported;
  evaluate();
  update_.after({});
}

void JoinMonitor::on_member() {
  if (state_ != JoinState::joined) evaluate();
}

void JoinMonitor::on_join(bool reached_all) {
  has_announced_ |= has_table();
  reached_only_self_ |= reached_all && !has_table() && !evidence_.listed_elsewhere;
  update_.after({});
}

JoinState JoinMonitor::next_state() const {
  if (evidence_.table_loading) return JoinState::loading;
  // Rows are on their way to the mirror. A founder stays ready while its first peer joins.
  if (std::ranges::min(loads_reported_) < evidence_.loads)
    return evidence_.loads == 1 ? state_ : JoinState::loading;
  if (!has_table()) return JoinState::alone;
  if (evidence_.listed) return JoinState::joined;
  if (members_.living() <= 1 + context_.host.hosted_count()) return JoinState::alone;
  const bool overdue = state_ == JoinState::unconfirmed && context_.host.now() >= since_ + timeout_;
  return overdue || state_ == JoinState::refused ? JoinState::refused : JoinState::unconfirmed;
}

void JoinMonitor::evaluate() {
  const JoinState before = std::exchange(state_, next_state());
  if (state_ == before) {
    if (state_ == JoinState::unconfirmed && context_.host.now() < since_ + timeout_)
      update_.at(since_ + timeout_);
    return;
  }
  since_ = context_.host.now();
  update_.after({});
  if (state_ == JoinState::refused)
    context_.log.warn("agent: Join not acknowledged: {}", refusal());
  if (state_ == JoinState::joined && before == JoinState::refused)
    context_.log.info("agent: Join acknowledged: a peer now lists this member");
}

}  // namespace starling::member
