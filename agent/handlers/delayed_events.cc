#include "agent/handlers/delayed_events.h"

#include <optional>
#include <utility>
#include <vector>

namespace starling::agent {
namespace {

// Interval for rechecking a member whose change has not been delivered yet. Coalescing takes at
// most three seconds.
constexpr Duration recheck_interval = std::chrono::seconds(1);

std::optional<MemberEventKind> kind_named(std::string_view text) {
  for (std::size_t kind = 0; kind < member_event_kinds; ++kind) {
    if (to_text(static_cast<MemberEventKind>(kind)) == text) {
      return static_cast<MemberEventKind>(kind);
    }
  }
  return std::nullopt;
}

}  // namespace

DelayedEvents::DelayedEvents(EventLoop& loop, Callbacks callbacks, std::size_t waits_max)
    : loop_(loop), callbacks_(std::move(callbacks)), waits_max_(waits_max) {}

DelayedEvents::~DelayedEvents() {
  loop_.cancel(timer_);
}

void DelayedEvents::suspend() {
  rules_.clear();
  loop_.cancel(std::exchange(timer_, 0));
}

void DelayedEvents::set_scripts(std::span<const EventScript> scripts) {
  rules_.clear();
  for (const EventScript& script : scripts) {
    const auto change = kind_named(script.filter.kind);
    if (change && script.filter.delay > Duration::zero()) {
      rules_.insert({.change = *change, .delay = script.filter.delay});
    }
  }
  for (auto wait = waits_.begin(); wait != waits_.end();) {
    wait = rules_.contains(wait->first.rule) ? std::next(wait) : end(wait);
  }
  schedule();
}

std::size_t DelayedEvents::on_delivered(const HandlerEvent& event) {
  if (rules_.empty() || event.kind != HandlerEvent::Kind::member) return 0;
  const Instant now = EventLoop::now();
  std::size_t dropped = 0;
  for (const MemberInfo& member : event.members) {
    cancel_superseded(member, event.change);
    for (const Rule& rule : rules_) {
      if (rule.change != event.change) continue;
      if (waits_.size() < waits_max_) {
        begin(rule, now + rule.delay, member);
      } else {
        ++dropped;
      }
    }
  }
  schedule();
  return dropped;
}

void DelayedEvents::begin(const Rule& rule, Instant due, MemberInfo member) {
  due_.insert({.at = due, .rule = rule, .name = member.name});
  Key key{.name = member.name, .rule = rule};
  unrepeated_waits_ += rule.change != MemberEventKind::join;
  waits_.insert_or_assign(std::move(key), Wait{.due = due, .member = std::move(member)});
}

DelayedEvents::Waits::iterator DelayedEvents::end(Waits::iterator wait) {
  due_.erase({.at = wait->second.due, .rule = wait->first.rule, .name = wait->first.name});
  unrepeated_waits_ -= wait->first.rule.change != MemberEventKind::join;
  return waits_.erase(wait);
}

void DelayedEvents::cancel_superseded(const MemberInfo& member, MemberEventKind change) {
  auto wait = waits_.lower_bound({.name = member.name, .rule = {}});
  while (wait != waits_.end() && wait->first.name == member.name) {
    const bool stays =
        change == MemberEventKind::update && wait->first.rule.change == MemberEventKind::join;
    if (stays) wait->second.member = member;
    wait = stays ? std::next(wait) : end(wait);
  }
}

void DelayedEvents::schedule() {
  loop_.cancel(timer_);
  timer_ = 0;
  if (due_.empty()) return;
  timer_ = loop_.at(due_.begin()->at, [this] { deliver_due(); });
}

void DelayedEvents::deliver_due() {
  timer_ = 0;
  const Instant now = EventLoop::now();
  std::vector<HandlerEvent> events;
  while (!due_.empty() && due_.begin()->at <= now) {
    const Due first = *due_.begin();
    HandlerEvent event;
    event.change = first.rule.change;
    event.delay = first.rule.delay;
    while (!due_.empty() && due_.begin()->at == first.at && due_.begin()->rule == first.rule) {
      const auto wait = waits_.find({.name = due_.begin()->name, .rule = first.rule});
      MemberInfo member = std::move(wait->second.member);
      end(wait);
      if (callbacks_.still_applies(first.rule.change, member.name)) {
        event.members.push_back(std::move(member));
      } else {
        begin(first.rule, now + recheck_interval, std::move(member));
      }
    }
    if (!event.members.empty()) events.push_back(std::move(event));
  }
  schedule();
  for (HandlerEvent& event : events) callbacks_.on_due(std::move(event));
}

}  // namespace starling::agent
