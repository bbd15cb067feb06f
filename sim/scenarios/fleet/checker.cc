#include "sim/scenarios/fleet/checker.h"

#include <algorithm>

namespace starling::sim {

void FleetChecker::on_start(std::size_t agent) {
  for (SentEvent& event : events_) event.delivered[agent] = false;
}

void FleetChecker::on_member(std::size_t observer, const events::Member& event) {
  const std::optional<std::size_t> subject = layout_.agent_named(event.name);
  if (!subject || layout_.cell_of(*subject) != layout_.cell_of(observer)) {
    return add("member of another cell", observer, event.name);
  }
  check_status(observer, *subject, event);
}

void FleetChecker::on_remote_member(std::size_t observer, const events::Member& event) {
  const std::optional<std::size_t> subject = layout_.agent_named(event.name);
  if (!subject) return add("unknown member", observer, event.name);
  check_status(observer, *subject, event);
}

void FleetChecker::check_status(std::size_t observer, std::size_t subject,
                                const events::Member& event) {
  if (event.status != MemberStatus::failed || down_[subject]) return;
  const auto isolated = [&](std::size_t agent) { return isolated_zone_ == layout_.zone_of(agent); };
  if (isolated(observer) != isolated(subject)) return;
  ++false_failures_;
  add("healthy member reported as failed", observer, event.name);
}

std::string FleetChecker::add_event() {
  events_.push_back({.payload = "release-" + std::to_string(events_.size()),
                     .delivered = std::vector<bool>(down_.size())});
  return events_.back().payload;
}

void FleetChecker::on_delivery(std::size_t agent, std::string_view payload) {
  const auto event = std::ranges::find(events_, payload, &SentEvent::payload);
  if (event == events_.end()) return add("event was not sent", agent, payload);
  if (event->delivered[agent]) return add("event delivered twice", agent, payload);
  event->delivered[agent] = true;
  ++event->count;
}

void FleetChecker::add(std::string_view rule, std::size_t observer, std::string_view subject) {
  if (++violations_ > kept_max) return;
  kept_.push_back(std::string(rule) + ": observer=" + layout_.name_of(observer) +
                  " subject=" + std::string(subject));
}

}  // namespace starling::sim
