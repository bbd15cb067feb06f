#include "agent/discovery/contact_monitor.h"

#include <algorithm>

#include "core/api/detection.h"

namespace starling::agent {

ContactMonitor::ContactMonitor(MembersMirror& members, const Endpoint& own, Duration probe_interval)
    : members_(members), own_(own), interval_(probe_interval) {
  subscription_ = members.changes().add([this](const MembersMirror::Change& change) {
    const events::Member& member = change.event;
    if (member.change) suspected_.erase(change.row);
    if (member.status == MemberStatus::failed && member.change != MemberEventKind::reap) return;
    confirmed_.erase(change.row);
    unconfirmed_.erase(change.row);
    retained_.erase(change.row);
  });
}

void ContactMonitor::apply(const Event& event) {
  if (const auto* trace = event.as<events::Trace>()) return on_trace(event.at, *trace);
  const auto* member = event.as<events::Member>();
  if (member == nullptr || member->change != MemberEventKind::failed) return;
  const auto row = members_.row_of(member->name);
  if (!row || confirmed_.erase(*row) > 0 || member->endpoint == own_) return;
  unconfirmed_[*row] = event.at;
  evaluate(event.at);
}

void ContactMonitor::on_trace(Instant now, const events::Trace& trace) {
  const auto row = members_.row_of(trace.name);
  if (!row) return;
  switch (trace.kind) {
    case TraceKind::probe_acked:
    case TraceKind::probe_stream_acked:
      if (members_.find(trace.name)->endpoint == own_) return;
      failed_probes_ = 0;
      last_ack_ = now;
      [[fallthrough]];
    case TraceKind::member_alive:
      suspected_.erase(*row);
      return;
    case TraceKind::probe_failed:
      failed_probes_ = std::min(failed_probes_ + 1, failed_probes_min);
      return;
    case TraceKind::suspect_started:
      suspected_[*row] = now;
      return;
    case TraceKind::quorum_result:
      if (trace.text == to_text(QuorumResult::alive)) return;
      if (trace.text != to_text(QuorumResult::gone)) {
        if (trace.number == 0 || trace.text == to_text(QuorumResult::no_majority))
          no_quorum_until_ = now + no_quorum_probes * interval_;
        return;
      }
      [[fallthrough]];
    case TraceKind::heartbeat_failed:
      // The voters are the live members, so their majority means little once most have failed.
      if (trace.number > 0 && !contact_lost_) confirm_failure(now, *row);
      return;
    case TraceKind::process_ended:
      return confirm_failure(now, *row);
    case TraceKind::member_dead: {
      // A peer skips the suspicion only if a majority or a process exit confirms the failure.
      const auto reporter = members_.find(trace.from);
      if (reporter && reporter->endpoint != own_ && !suspected_.contains(*row) && !contact_lost_)
        confirm_failure(now, *row);
      return;
    }
    default:
      return;
  }
}

void ContactMonitor::confirm_failure(Instant now, Row row) {
  confirmed_[row] = now;
  unconfirmed_.erase(row);
  if (retained_.erase(row) > 0) changes_.notify(row);
}

void ContactMonitor::tick(Instant now, std::size_t hosted) {
  hosted_ = hosted;
  const Instant oldest = now - recent_probes * interval_;
  for (auto* table : {&suspected_, &confirmed_, &unconfirmed_})
    std::erase_if(*table, [&](const auto& entry) { return entry.second < oldest; });
  if (!contact_lost_ || last_ack_ < oldest) minority_since_ = now;
  if (now - minority_since_ >= minority_probes * interval_) release_all();
  evaluate(now);
  if (!contact_lost_ && now - last_lost_ >= recovery_probes * interval_) release_all();
}

void ContactMonitor::evaluate(Instant now) {
  const std::size_t failed = unconfirmed_.size() + retained_.size();
  const std::size_t silent = failed + suspected_.size();
  const std::size_t peers = failed + members_.living() - std::min(hosted_, members_.living());
  const bool probes_fail = now < no_quorum_until_ || failed_probes_ == failed_probes_min;
  if (!contact_lost_) minority_since_ = now;
  contact_lost_ = silent > 0 && (2 * silent > peers || probes_fail);
  if (silent == 0) no_quorum_until_ = {};
  if (contact_lost_) last_lost_ = now;
  // Suspicions from the outage still expire during the recovery.
  if (!stale()) return;
  for (const auto& [row, at] : std::exchange(unconfirmed_, {})) {
    retained_.insert(row);
    changes_.notify(row);
  }
}

void ContactMonitor::release_all() {
  for (const Row row : std::exchange(retained_, {})) changes_.notify(row);
}

}  // namespace starling::agent
