#include "sim/world/swim_checker.h"

#include <algorithm>

#include "core/api/detection.h"

namespace starling::sim {

namespace {
// Tolerance, because timers have millisecond resolution.
constexpr Duration tick = std::chrono::milliseconds(2);

std::string number(Incarnation incarnation) {
  return std::to_string(to_number(incarnation));
}
bool gone(MemberState state) {
  return state == MemberState::dead || state == MemberState::left;
}
}  // namespace

SwimChecker::SwimChecker(const SwimLimits& limits, std::size_t nodes, Violations& violations)
    : limits_(limits),
      nodes_(nodes),
      violations_(violations),
      views_(nodes * nodes),
      late_until_(nodes),
      refutations_(nodes * nodes),
      ever_left_(nodes),
      leaving_now_(nodes),
      traces_lost_(nodes) {}

void SwimChecker::on_start(NodeId node) {
  for (std::size_t i = 0; i < nodes_; ++i) {
    const NodeId subject = node_id(i);
    view(node, subject) = {};
    last_refutation(node, subject) = {};
  }
  leaving_now_[index_of(node)] = false;
  traces_lost_[index_of(node)] = false;
  late_until_[index_of(node)] = {};
}

void SwimChecker::on_leave(NodeId node) {
  ever_left_[index_of(node)] = true;
  leaving_now_[index_of(node)] = true;
}

void SwimChecker::on_slow_application(NodeId node) {
  traces_lost_[index_of(node)] = true;
  untraced_.insert(name_of(node));
}

void SwimChecker::on_late(Instant now, NodeId node) {
  late_until_[index_of(node)] = now;
}

void SwimChecker::fault(Rule rule, Instant now, NodeId observer, NodeId subject, std::string text) {
  violations_.add(rule, now, observer, name_of(subject) + ": " + std::move(text));
}

void SwimChecker::on_trace(Instant now, NodeId observer, NodeId subject,
                           const events::Trace& event) {
  const Incarnation incarnation{static_cast<std::uint32_t>(event.number)};
  if (traces_lost_[index_of(observer)]) return;
  switch (event.kind) {
    case TraceKind::member_alive:
      return on_alive(now, observer, subject, event);
    case TraceKind::suspect_started:
      return on_suspect(now, observer, subject, incarnation);
    case TraceKind::suspect_confirmed:
      if (view(observer, subject).state != MemberState::suspect) {
        fault(Rule::impossible_state, now, observer, subject, "confirmed but not suspect");
      }
      return;
    case TraceKind::suspect_timed_out:
      return on_timeout(now, observer, subject);
    case TraceKind::quorum_result:
      // If the voters reached the member, the suspicion timer restarts.
      if (event.text == to_text(QuorumResult::alive)) view(observer, subject).changed = now;
      return;
    case TraceKind::heartbeat_failed:
    case TraceKind::host_failed:
    case TraceKind::process_ended:
      // A quorum probe or the member's machine confirmed the failure, so no suspicion is needed.
      view(observer, subject).timed_out = true;
      view(observer, subject).timed_out_at = now;
      return;
    case TraceKind::member_dead:
    case TraceKind::member_left:
      return on_gone(now, observer, subject, event);
    case TraceKind::member_reaped:
      return on_reaped(now, observer, subject);
    case TraceKind::refuted:
      return on_refuted(now, observer, subject, incarnation);
    default:
      return;
  }
}

bool SwimChecker::rises(Instant now, NodeId observer, NodeId subject, Incarnation incarnation) {
  View& known = view(observer, subject);
  if (known.listed && incarnation < known.incarnation) {
    fault(Rule::incarnation_decreased, now, observer, subject,
          number(known.incarnation) + " to " + number(incarnation));
    return false;
  }
  known.incarnation = incarnation;
  return true;
}

void SwimChecker::on_alive(Instant now, NodeId observer, NodeId subject,
                           const events::Trace& event) {
  const Incarnation incarnation{static_cast<std::uint32_t>(event.number)};
  View& known = view(observer, subject);
  // A dead or left member may restart with any incarnation at another address, or once it could
  // have been reaped.
  const bool may_restart = gone(known.state) && (now - known.changed >= limits_.reap_after ||
                                                 known.endpoint != event.endpoint);
  if (known.listed && gone(known.state) && !may_restart && incarnation <= known.incarnation) {
    fault(Rule::resurrection, now, observer, subject,
          "gone at " + number(known.incarnation) + ", alive at " + number(incarnation));
  }
  if (known.listed && known.state == MemberState::alive) {
    fault(Rule::impossible_state, now, observer, subject, "alive became alive");
  }
  if (may_restart) known.incarnation = incarnation;
  rises(now, observer, subject, incarnation);
  known.listed = true;
  known.endpoint = event.endpoint;
  known.state = MemberState::alive;
  known.changed = now;
}

void SwimChecker::on_suspect(Instant now, NodeId observer, NodeId subject,
                             Incarnation incarnation) {
  View& known = view(observer, subject);
  if (observer == subject) {
    fault(Rule::self_not_alive, now, observer, subject, "suspects itself");
  }
  const bool refuted = known.state == MemberState::suspect && incarnation > known.incarnation;
  if (!known.listed || (known.state != MemberState::alive && !refuted)) {
    fault(Rule::impossible_state, now, observer, subject, "suspect but was not alive");
  }
  rises(now, observer, subject, incarnation);
  known.listed = true;
  known.state = MemberState::suspect;
  known.changed = now;
}

void SwimChecker::on_timeout(Instant now, NodeId observer, NodeId subject) {
  View& known = view(observer, subject);
  if (known.state != MemberState::suspect) {
    fault(Rule::impossible_state, now, observer, subject,
          "suspicion expired, but the member is not suspect");
  }
  const Duration lasted = now - known.changed;
  const auto text = [&] {
    return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(lasted).count()) +
           " ms";
  };
  if (lasted + tick < limits_.suspicion_min) {
    fault(Rule::suspicion_too_short, now, observer, subject, text());
  }
  const bool late = late_until_[index_of(observer)] > known.changed;
  if (lasted > limits_.suspicion_max + tick && !late) {
    fault(Rule::suspicion_too_long, now, observer, subject, text());
  }
  known.timed_out = true;
  known.timed_out_at = now;
}

void SwimChecker::on_gone(Instant now, NodeId observer, NodeId subject,
                          const events::Trace& event) {
  View& known = view(observer, subject);
  const Incarnation incarnation{static_cast<std::uint32_t>(event.number)};
  const bool left = event.kind == TraceKind::member_left;
  if (!known.listed || gone(known.state)) {
    fault(Rule::impossible_state, now, observer, subject,
          "dead or left, but was not alive or suspect");
  }
  if (observer == subject && !(left && leaving_now_[index_of(observer)])) {
    fault(Rule::self_not_alive, now, observer, subject, "considers itself dead or left");
  }
  if (left && !ever_left_[index_of(subject)]) {
    fault(Rule::left_without_leaving, now, observer, subject, "left without a leave command");
  }
  rises(now, observer, subject, incarnation);
  if (!left) {
    const std::tuple death(std::string(event.from), subject, incarnation);
    // The node may also receive its own earlier dead message.
    if (event.from == name_of(observer) && !declared_.contains(death)) {
      const bool ran_out = known.timed_out && known.timed_out_at == now;
      // An earlier process of the node may have declared the death while its traces were lost.
      if (!ran_out && !held_dead_.contains(death) && !untraced_.contains(std::get<0>(death))) {
        fault(Rule::dead_without_suspicion, now, observer, subject, "no local suspicion expired");
      }
      declared_.insert(death);
    } else if (!declared_.contains(death) && !untraced_.contains(std::get<0>(death)) &&
               !held_dead_.contains(death)) {
      fault(Rule::dead_without_accuser, now, observer, subject,
            std::string(event.from) + " never declared it dead at " + number(incarnation));
    }
  }
  held_dead_.emplace(name_of(observer), subject, incarnation);
  known.timed_out = false;
  known.state = left ? MemberState::left : MemberState::dead;
  known.changed = now;
}

void SwimChecker::on_reaped(Instant now, NodeId observer, NodeId subject) {
  View& known = view(observer, subject);
  if (!known.listed || !gone(known.state)) {
    fault(Rule::impossible_state, now, observer, subject, "reaped but not gone");
  } else if (now - known.changed < limits_.reap_after) {
    fault(Rule::reaped_too_early, now, observer, subject, "");
  }
  known = {};
}

void SwimChecker::on_refuted(Instant now, NodeId observer, NodeId subject,
                             Incarnation incarnation) {
  Incarnation& last = last_refutation(observer, subject);
  if (incarnation <= last) {
    fault(Rule::refutation_stale, now, observer, subject,
          number(last) + " then " + number(incarnation));
  }
  last = incarnation;
}

std::uint32_t SwimChecker::listed(NodeId observer) const {
  const auto first = views_.begin() + static_cast<std::ptrdiff_t>(index_of(observer) * nodes_);
  return static_cast<std::uint32_t>(std::count_if(
      first, first + static_cast<std::ptrdiff_t>(nodes_), [](const View& v) { return v.listed; }));
}

std::uint32_t SwimChecker::suspects(NodeId observer) const {
  if (traces_lost_[index_of(observer)]) return 0;
  const auto first = views_.begin() + static_cast<std::ptrdiff_t>(index_of(observer) * nodes_);
  return static_cast<std::uint32_t>(
      std::count_if(first, first + static_cast<std::ptrdiff_t>(nodes_),
                    [](const View& v) { return v.listed && v.state == MemberState::suspect; }));
}

}  // namespace starling::sim
