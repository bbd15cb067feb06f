#include "sim/world/checkers.h"

#include "core/api/detection.h"
#include "sim/world/bounds.h"

namespace starling::sim {

namespace {

SwimLimits limits_of(const SwimOptions& swim, std::size_t nodes) {
  return {.suspicion_min = suspicion_min(swim),
          .suspicion_max = suspicion_max(swim, nodes) + declaration_delay_max(swim),
          .reap_after = swim.gossip_to_the_dead_time};
}

// Returns true for traces that refer to the SWIM state of a named member.
bool about_a_member(TraceKind kind) {
  switch (kind) {
    case TraceKind::suspect_started:
    case TraceKind::suspect_confirmed:
    case TraceKind::suspect_timed_out:
    case TraceKind::quorum_result:
    case TraceKind::heartbeat_failed:
    case TraceKind::host_failed:
    case TraceKind::process_ended:
    case TraceKind::refuted:
    case TraceKind::member_alive:
    case TraceKind::member_dead:
    case TraceKind::member_left:
    case TraceKind::member_reaped:
      return true;
    default:
      return false;
  }
}

}  // namespace

Checkers::Checkers(const EngineOptions& options, std::size_t nodes, Report& report)
    : nodes_(nodes),
      report_(report),
      claimed_(nodes),
      swim_(limits_of(options.swim, nodes), nodes, violations_),
      serf_(nodes, violations_),
      api_(ApplicationLimits::of(options), nodes, violations_),
      queries_(nodes, violations_) {}

void Checkers::on_start(NodeId node, std::string_view meta) {
  swim_.on_start(node);
  serf_.on_start(node, meta);
  api_.on_start(node);
  queries_.on_start(node);
}

void Checkers::on_leave(NodeId node) {
  swim_.on_leave(node);
  serf_.on_leave(node);
}

void Checkers::on_hosted(NodeId hosted_member, NodeId node, const Endpoint& endpoint,
                         std::string_view meta) {
  queries_.on_hosted(hosted_member, node);
  swim_.on_hosted(hosted_member, node);
  serf_.on_address(hosted_member, endpoint);
  serf_.on_meta(hosted_member, meta);
  on_claim(hosted_member);  // updates with its previous address may still circulate
}

void Checkers::on_slow_application(NodeId node) {
  swim_.on_slow_application(node);
  serf_.on_slow_application(node);
  api_.on_slow_application(node);
  queries_.on_slow_application(node);
}

std::optional<NodeId> Checkers::subject_of(Instant now, NodeId observer, std::string_view name) {
  const std::optional<NodeId> subject = node_with_name(name, nodes_);
  if (!subject) violations_.add(Rule::unknown_name, now, observer, std::string(name));
  return subject;
}

// Dispatches each kind of event to its checkers.
struct Checkers::Check {
  Checkers& checkers;
  Instant now;
  NodeId observer;

  void operator()(const events::Member& event) {
    if (const auto subject = checkers.subject_of(now, observer, event.name)) {
      checkers.serf_.on_member(now, observer, *subject, event);
    }
  }
  void operator()(const events::User& event) {
    if (event.auxiliary || event.name.starts_with(workload_event_prefix)) return;
    checkers.serf_.on_user_event(now, observer, event);
  }
  void operator()(const events::Done& event) {
    checkers.queries_.on_command_done(now, observer, event);
    checkers.api_.on_completion(now, observer, event.request_id);
  }
  void operator()(const events::Stats& event) {
    checkers.api_.on_completion(now, observer, event.request_id);
    const SwimChecker& swim = checkers.swim_;
    const SerfChecker& serf = checkers.serf_;
    checkers.api_.on_stats(now, observer, event.stats,
                           {.nodes = swim.listed(observer),
                            .suspicions = swim.suspects(observer),
                            .members = serf.rows(observer),
                            .members_alive = serf.rows(observer, MemberStatus::alive) +
                                             serf.rows(observer, MemberStatus::leaving),
                            .members_failed = serf.rows(observer, MemberStatus::failed),
                            .members_left = serf.rows(observer, MemberStatus::left)});
  }
  void operator()(const events::Query& event) { checkers.queries_.on_query(now, observer, event); }
  void operator()(const events::QueryAck& event) {
    checkers.queries_.on_ack(now, observer, node_with_name(event.from, checkers.nodes_), event);
  }
  void operator()(const events::QueryResponse& event) {
    checkers.queries_.on_response(now, observer, node_with_name(event.from, checkers.nodes_),
                                  event);
  }
  void operator()(const events::QueryDone& event) {
    checkers.queries_.on_done(now, observer, event);
  }
  void operator()(const events::Conflict& event) {
    if (const auto subject = checkers.subject_of(now, observer, event.name);
        subject && !checkers.claimed_[index_of(*subject)]) {
      checkers.violations_.add(Rule::unexpected_conflict, now, observer, std::string(event.name));
    }
  }
  void operator()(const events::DeliveryReport&) {}
  void operator()(const events::DirectMessage&) {}
  void operator()(const events::Message&) {}
  void operator()(const events::PeerState&) {}
  void operator()(const events::JoinProgress&) {}
  void operator()(const events::Gap& event) { checkers.serf_.on_gap(observer, event); }
  void operator()(const events::Trace& event) { checkers.on_trace(now, observer, event); }
};

void Checkers::on_event(Instant now, NodeId observer, const Event& event) {
  report_.add(Count::checks);
  count(event);
  std::visit(Check{*this, now, observer}, event.what);
}

void Checkers::on_trace(Instant now, NodeId observer, const events::Trace& event) {
  if (!about_a_member(event.kind)) return;
  const std::optional<NodeId> subject = subject_of(now, observer, event.name);
  if (!subject) return;
  if (!event.from.empty() && !node_with_name(event.from, nodes_)) {
    violations_.add(Rule::unknown_name, now, observer, std::string(event.from));
  }
  swim_.on_trace(now, observer, *subject, event);
}

void Checkers::count(const Event& event) {
  if (const auto* user = event.as<events::User>())
    report_.add(Count::user_events, !user->auxiliary);
  if (event.as<events::Query>()) report_.add(Count::queries_delivered);
  if (event.as<events::QueryAck>()) report_.add(Count::query_acks);
  if (event.as<events::QueryResponse>()) report_.add(Count::query_responses);
  const auto* const done = event.as<events::Done>();
  if (done != nullptr &&
      (done->result == CommandResult::already_responded ||
       done->result == CommandResult::too_late || done->result == CommandResult::too_large)) {
    report_.add(Count::responses_rejected);
  }
  const auto* const member = event.as<events::Member>();
  if (member != nullptr && member->change) {
    switch (*member->change) {
      case MemberEventKind::join:
        return report_.add(Count::member_joins);
      case MemberEventKind::leave:
        return report_.add(Count::member_leaves);
      case MemberEventKind::failed:
        return report_.add(Count::member_failures);
      case MemberEventKind::update:
        return report_.add(Count::member_updates);
      case MemberEventKind::reap:
        return report_.add(Count::member_reaps);
    }
  }
  const auto* const trace = event.as<events::Trace>();
  if (trace == nullptr) return;
  switch (trace->kind) {
    case TraceKind::probe_failed:
      return report_.add(Count::probes_failed);
    case TraceKind::probe_indirect:
      return report_.add(Count::indirect_probes);
    case TraceKind::probe_stream_acked:
      return report_.add(Count::stream_pings_acked);
    case TraceKind::suspect_started:
      return report_.add(Count::suspicions);
    case TraceKind::suspect_confirmed:
      return report_.add(Count::confirmations);
    case TraceKind::suspect_timed_out:
      return report_.add(Count::suspicions_timed_out);
    case TraceKind::quorum_result:
      return report_.add(trace->text == to_text(QuorumResult::alive) ? Count::quorum_probes_alive
                         : trace->text == to_text(QuorumResult::gone)
                             ? Count::quorum_probes_failed
                             : Count::quorum_probes_inconclusive);
    case TraceKind::refuted:
      return report_.add(Count::refutations);
    case TraceKind::member_dead:
      return report_.add(Count::deaths);
    case TraceKind::member_reaped:
      return report_.add(Count::reaps);
    case TraceKind::push_pull_sent:
      return report_.add(Count::push_pulls);
    case TraceKind::reply_relayed:
      return report_.add(Count::replies_relayed);
    case TraceKind::reconnect:
      return report_.add(Count::reconnects);
    case TraceKind::health_changed:
      return report_.add(Count::health_changes);
    default:
      return;
  }
}

}  // namespace starling::sim
