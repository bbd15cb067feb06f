#include "agent/handlers/pipeline.h"

#include <algorithm>

namespace starling::agent {

EventPipeline::EventPipeline(EventLoop& loop, Sink sink, Limits limits)
    : loop_(loop),
      sink_(std::move(sink)),
      members_(limits.periods, {.members_max = limits.members_max}),
      users_(limits.periods, limits.user_events_max),
      user_bytes_max_(limits.user_bytes_max) {}

EventPipeline::~EventPipeline() {
  loop_.cancel(timer_);
}

void EventPipeline::member(MemberEventKind change, MemberInfo member, Duration wait) {
  const std::string name = member.name;
  const Instant now = EventLoop::now();
  while (!members_.add(change, name, std::move(member), now, wait)) flush_members();
  schedule();
}

void EventPipeline::user(const HandlerEvent& event, std::uint64_t sender, bool fleet) {
  const Instant now = EventLoop::now();
  if (!users_.add(event.time, event.name, event, now, sender, fleet)) {
    flush_users();
    users_.add(event.time, event.name, event, now, sender, fleet);
  }
  ++progress_.accepted;
  user_bytes_ += event.name.size() + event.payload.size();
  if (user_bytes_ >= user_bytes_max_) flush_users();
  schedule();
}

void EventPipeline::deliver_members(MemberEventKind change, std::vector<MemberInfo>&& members) {
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::member;
  event.change = change;
  event.members = std::move(members);
  sink_(event, false);
}

void EventPipeline::flush_members() {
  members_.flush(std::bind_front(&EventPipeline::deliver_members, this));
}

void EventPipeline::flush_users() {
  user_bytes_ = 0;
  users_.flush([&](HandlerEvent&& event) { sink_(event, true); });
  progress_.passed = progress_.accepted;
}

void EventPipeline::flush() {
  flush_members();
  flush_users();
}

// Most events only postpone the deadline, and a timer that fires early is set again.
void EventPipeline::schedule() {
  const Instant due =
      std::min(members_.due().value_or(Instant::max()), users_.due().value_or(Instant::max()));
  if (due >= timer_due_) return;
  loop_.cancel(timer_);
  timer_due_ = due;
  timer_ = loop_.at(due, [this] {
    timer_ = 0;
    timer_due_ = Instant::max();
    const Instant now = EventLoop::now();
    members_.flush_due(now, std::bind_front(&EventPipeline::deliver_members, this));
    if (const auto at = users_.due(); at && *at <= now) flush_users();
    schedule();
  });
}

}  // namespace starling::agent
