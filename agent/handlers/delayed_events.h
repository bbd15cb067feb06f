// Delayed handlers: `member-failed+30s` runs for the members that are still failed 30 s later.
//
// The delay starts when the event is delivered to the handlers without a delay, so the members of
// one event become due together. Each pair of member and delay is one wait. A later event about the
// member cancels the wait, except that an update does not cancel a join: the member is still
// present, with new tags.
//
// When a wait is due, the member's state may have changed while the event for that change is still
// being coalesced (core/serf/coalesce.h). The wait is then checked again later instead of
// cancelled, because coalescing may suppress that event.
//
// Owned by the event router; control thread only. Holds at most `waits_max` waits; further waits
// are dropped.
#pragma once

#include <compare>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "agent/base/event_loop.h"
#include "agent/handlers/event.h"
#include "agent/handlers/filter.h"

namespace starling::agent {

class DelayedEvents {
 public:
  struct Callbacks {
    // Returns whether the member is still in the state that `change` put it in.
    std::function<bool(MemberEventKind change, std::string_view name)> still_applies;
    // Delivers a due event to the handlers whose delay equals HandlerEvent::delay.
    std::function<void(HandlerEvent event)> on_due;
  };
  DelayedEvents(EventLoop& loop, Callbacks callbacks, std::size_t waits_max);
  ~DelayedEvents();
  DelayedEvents(const DelayedEvents&) = delete;
  DelayedEvents& operator=(const DelayedEvents&) = delete;

  // Replaces the scripts; their delays apply from the next event on. Cancels waits that no script
  // needs.
  void set_scripts(std::span<const EventScript> scripts);

  // Call after `event` was delivered to the immediate handlers. Returns the number of waits dropped
  // because of `waits_max`.
  std::size_t on_delivered(const HandlerEvent& event);

  // Begins and ends no further wait, because the agent exits.
  void suspend();

  std::size_t waits() const { return waits_.size(); }
  // Returns the number of waits that an exit would lose. The next run repeats only the joins.
  std::size_t unrepeated_waits() const { return unrepeated_waits_; }

 private:
  struct Rule {
    MemberEventKind change{};
    Duration delay{};
    auto operator<=>(const Rule&) const = default;
  };
  struct Key {
    std::string name;
    Rule rule;
    auto operator<=>(const Key&) const = default;
  };
  struct Wait {
    Instant due;
    MemberInfo member;
  };
  struct Due {
    Instant at;
    Rule rule;
    std::string name;
    auto operator<=>(const Due&) const = default;
  };
  using Waits = std::map<Key, Wait>;

  void begin(const Rule& rule, Instant due, MemberInfo member);
  Waits::iterator end(Waits::iterator wait);
  void cancel_superseded(const MemberInfo& member, MemberEventKind change);
  void schedule();
  void deliver_due();

  EventLoop& loop_;
  const Callbacks callbacks_;
  const std::size_t waits_max_;
  std::set<Rule> rules_;
  Waits waits_;
  std::set<Due> due_;  // waits_, ordered by due time
  std::size_t unrepeated_waits_ = 0;
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
