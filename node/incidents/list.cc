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

template <class Entry>
void add_newest(std::vector<Entry>& history, Entry entry) {
  if (history.size() == Report::history_max) history.pop_back();
  history.insert(history.begin(), std::move(entry));
}

}  // namespace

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
    Instant opens_at = now;
    if (incident.started_us == 0) {
      const bool is_new = known == earlier.end();
      const Duration hold = info_of(kind_named(incident.kind)).hold *
                            (incident.is_about_failed_hosts() ? patience : 1);
      opens_at = is_new ? now + std::max(hold, hold_min) : known->opens_at;
      incident.started_us = is_new ? context_.time().us : known->incident.started_us;
    }
    findings_[source].push_back({std::move(incident), opens_at});
  }
  // When part of a rack returns, or more of it fails, the old incident lasts until the new one
  // opens.
  for (const Finding& old : earlier) {
    if (!findings_.contains(source) || !old.is_open(now) ||
        !(old.incident.is_about_failed_hosts() || kind_named(old.incident.kind) == Kind::zone_down))
      continue;
    std::vector<Finding>& current = findings_[source];
    const auto heir = std::ranges::find_if(current, [&](const Finding& next) {
      return next.opens_at > now && next.incident.is_about_failed_hosts() &&
             next.incident.kind != old.incident.kind;
    });
    if (heir != current.end() &&
        std::ranges::none_of(current, same_as(old.incident), &Finding::incident))
      current.push_back({old.incident, old.opens_at, std::min(old.closes_at, heir->opens_at)});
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
