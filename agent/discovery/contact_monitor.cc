#include "agent/discovery/contact_monitor.h"

#include <algorithm>

#include "core/api/detection.h"

namespace starling::agent {

ContactMonitor::ContactMonitor(MembersMirror& members, const Endpoint& own, Duration probe_interval,
                               const MembersMirror* cell, std::function<bool(Row)> retains_remote)
    : members_(members),
      peers_(cell != nullptr ? *cell : members),
      own_(own),
      interval_(probe_interval),
      retains_remote_(std::move(retains_remote)) {
  subscription_ = members.changes().add([this](const MembersMirror::Change& change) {
    const events::Member& member = change.event;
    if (member.change) {
      suspected_.erase(change.row);
      unreachable_.erase(change.row);
    }
    if (member.status == MemberStatus::failed && member.change != MemberEventKind::reap) return;
    // A leave shows that this agent is not isolated. Forget the earlier failures, which could
    // otherwise outnumber the remaining peers and be mistaken for a loss of contact.
    if (member.change == MemberEventKind::leave && !stale()) unconfirmed_.clear();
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
  evaluate(event.at, false);
}

void ContactMonitor::on_trace(Instant now, const events::Trace& trace) {
  const auto row = members_.row_of(trace.name);
  if (!row) return;
  switch (trace.kind) {
    case TraceKind::probe_acked:
    case TraceKind::probe_stream_acked:
      if (members_.find(trace.name)->endpoint == own_) return;
      failed_probes_.clear();
      last_ack_ = now;
      [[fallthrough]];
    case TraceKind::member_alive:
      suspected_.erase(*row);
      return;
    case TraceKind::probe_failed:
      if (std::ssize(failed_probes_) < failed_probes_min)
        failed_probes_.insert(members_.find(trace.name)->endpoint);
      return;
    case TraceKind::path_degraded:
    case TraceKind::path_recovered:
      unreachable_.erase(*row);
      if (trace.text == to_text(PathState::unreachable)) unreachable_[*row] = now;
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
  if (!stale()) unconfirmed_.clear();  // as for a leave
  if (retained_.erase(row) > 0) changes_.notify(row);
}

void ContactMonitor::tick(Instant now, std::size_t hosted) {
  hosted_ = hosted;
  const Instant oldest = now - recent_probes * interval_;
  for (auto* table : {&suspected_, &unreachable_, &confirmed_, &unconfirmed_})
    std::erase_if(*table, [&](const auto& entry) { return entry.second < oldest; });
  if (!contact_lost_ || last_ack_ < oldest) minority_since_ = now;
  if (now - minority_since_ >= minority_probes * interval_) release_all();
  evaluate(now, true);
  if (!contact_lost_ && now - last_lost_ >= recovery_probes * interval_) release_all();
}

// Hosted members share their host's address and fail with it, so they count as one peer.
bool ContactMonitor::most_addresses_are_silent() const {
  std::set<Endpoint> silent, responsive;
  const auto add_silent = [&](Row row) {
    MembersMirror::Walk walk(row);
    members_.visit_more(walk, 1, [&](const MemberView& member) { silent.insert(member.endpoint); });
  };
  std::ranges::for_each(retained_, add_silent);
  for (const auto* table : {&suspected_, &unconfirmed_}) {
    for (const auto& [row, at] : *table) add_silent(row);
  }
  MembersMirror::Walk walk;
  peers_.visit_more(walk, peers_.rows(), [&](const MemberView& member) {
    if (member.status == MemberStatus::alive && member.endpoint != own_ &&
        !silent.contains(member.endpoint))
      responsive.insert(member.endpoint);
  });
  return silent.size() > responsive.size();
}

void ContactMonitor::evaluate(Instant now, bool periodic) {
  const std::size_t failed = unconfirmed_.size() + retained_.size();
  const std::size_t silent = failed + suspected_.size();
  const std::size_t peers = failed + peers_.living() - std::min(hosted_, peers_.living());
  const bool probes_fail =
      now < no_quorum_until_ || std::ssize(failed_probes_) == failed_probes_min;
  if (!contact_lost_) minority_since_ = now;
  // Counting addresses scans the table, so large clusters do it only once per tick.
  constexpr std::size_t scan_rows_max = 1'024;
  const bool scan = periodic || peers_.rows() <= scan_rows_max;
  contact_lost_ =
      silent > 0 &&
      (probes_fail || (2 * silent > peers && (scan ? most_addresses_are_silent() : contact_lost_)));
  contact_lost_ |= probes_fail && !unreachable_.empty();
  if (silent == 0 && unreachable_.empty()) no_quorum_until_ = {};
  if (contact_lost_) last_lost_ = now;
  // Also retain members that fail after contact returns: their suspicions may date from the outage.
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
