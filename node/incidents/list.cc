#include "node/incidents/list.h"

#include <algorithm>

#include "node/member/base/go_text.h"

namespace starling::incidents {
namespace {

auto same_as(const Incident& one) {
  return [&one](const Incident& other) {
    return one.kind == other.kind && one.subject == other.subject;
  };
}

// Near a threshold, the same degraded paths alternate between explanations.
bool share_paths(const Incident& one, const Incident& other) {
  return one.is_about_paths() && other.is_about_paths() &&
         (one.subject == other.subject ||
          std::ranges::find_first_of(one.members, other.members) != one.members.end());
}

// Returns true if `next` may describe the fault of `old`, as when part of a rack returns.
bool succeeds(const Incident& next, const Incident& old) {
  const bool was_down = old.is_about_failed_hosts() || kind_named(old.kind) == Kind::zone_down;
  return next.kind != old.kind &&
         (was_down ? next.is_about_failed_hosts() : share_paths(next, old));
}

template <class Entry>
void add_newest(std::vector<Entry>& history, Entry entry) {
  if (history.size() == Report::history_max) history.pop_back();
  history.insert(history.begin(), std::move(entry));
}

}  // namespace

// If no explanation lasts for its hold time, their times add up for one that blames nothing new.
List::Finding List::begin(Incident incident, Duration hold,
                          std::span<const Finding> earlier) const {
  const Instant now = context_.host.now();
  incident.started_us = context_.time().us;
  const Finding unrelated{incident, now, now + hold};
  Finding next = unrelated;
  for (const Finding& old : earlier) {
    // A finding that closes has ended, or only awaits its successor.
    if (!share_paths(incident, old.incident) || old.closes_at != Instant::max()) continue;
    if (old.is_open(now)) return unrelated;
    next.since = std::min(next.since, old.since);
    if (kind_named(incident.kind) == Kind::paths ||
        (old.incident.subject == incident.subject && !incident.is_critical()))
      next.opens_at = next.since + hold;
  }
  return next;
}

void List::set(Source source, std::vector<Incident> findings, int patience, Duration hold_min) {
  if (findings.empty() && !findings_.contains(source)) return;
  combine(findings);
  const std::vector<Finding> earlier = std::move(findings_[source]);
  findings_.erase(source);
  const Instant now = context_.host.now();
  for (Incident& incident : findings) {
    // A sum continues its parts, and the other way round.
    const auto known = std::ranges::find_if(earlier, [&](const Finding& old) {
      if (old.closes_at <= now) return false;
      return same_as(incident)(old.incident) ||
             (old.incident.kind == incident.kind &&
              (old.incident.subject == many_subjects || incident.subject == many_subjects));
    });
    if (incident.started_us != 0) {
      findings_[source].push_back({std::move(incident), now, now});
    } else if (known != earlier.end()) {
      incident.started_us = known->incident.started_us;
      findings_[source].push_back({std::move(incident), known->since, known->opens_at});
    } else {
      const Duration hold = info_of(kind_named(incident.kind)).hold *
                            (incident.is_about_failed_hosts() ? patience : 1);
      findings_[source].push_back(begin(std::move(incident), std::max(hold, hold_min), earlier));
    }
  }
  // An incident lasts until its successor opens.
  for (const Finding& old : earlier) {
    if (!findings_.contains(source) || !old.is_open(now)) continue;
    std::vector<Finding>& current = findings_[source];
    const auto heir = std::ranges::find_if(current, [&](const Finding& next) {
      return next.opens_at > now && succeeds(next.incident, old.incident);
    });
    if (heir == current.end() ||
        std::ranges::any_of(current, same_as(old.incident), &Finding::incident))
      continue;
    // Successors may alternate forever. Loss remains true meanwhile, but an outage does not.
    const bool is_loss = old.incident.is_about_paths() && !old.incident.is_critical();
    const Instant closes_at = is_loss ? heir->opens_at : std::min(old.closes_at, heir->opens_at);
    current.push_back({old.incident, old.since, old.opens_at, closes_at});
  }
  update();
}

std::vector<Incident> List::open(Source source) const {
  std::vector<Incident> open;
  if (!findings_.contains(source)) return open;
  for (const Finding& finding : findings_.at(source)) {
    if (finding.is_open(context_.host.now())) open.push_back(finding.incident);
  }
  return open;
}

void List::update() {
  std::vector<Incident> earlier = std::exchange(report_.open, {});
  const Instant now = context_.host.now();
  for (const auto& [source, findings] : findings_) {
    for (const Finding& finding : findings) {
      if (finding.is_open(now)) report_.open.push_back(finding.incident);
      const Instant change = now < finding.opens_at ? finding.opens_at : finding.closes_at;
      if (change > now && change != Instant::max()) update_.at(change);
    }
  }
  if (judge) judge(report_.open);
  combine(report_.open);
  for (const Incident& incident : report_.open) {
    if (std::erase_if(earlier, same_as(incident)) > 0) continue;
    const bool is_local = info_of(kind_named(incident.kind)).local;  // its cause has its own line
    context_.log.routine("incident")
        .warn("agent: Incident started: kind={} subject={}{}", incident.kind,
              member::go_quote(incident.subject),
              is_local ? "" : " evidence=" + member::go_quote(incident.evidence));
    changes.notify(incident);
  }
  for (Incident& incident : earlier) {
    incident.ended_us = std::max(context_.time().us, incident.started_us + 1);
    context_.log.routine("incident")
        .info("agent: Incident ended: kind={} subject={}", incident.kind,
              member::go_quote(incident.subject));
    add_newest(report_.ended, incident);
    changes.notify(incident);
  }
}

void List::add_failure(std::string_view member, std::string cause) {
  add_newest(report_.failures, Failure{std::string(member), std::move(cause), context_.time().us});
}

}  // namespace starling::incidents
