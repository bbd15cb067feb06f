// Handlers that wait: `member-failed+30s` is told of those who are still failed 30 s later.
//
// The wait begins when everybody is told of an event, so who is in one event falls due in one event
// again. What is told of a member later ends the wait, but for an update of who has joined: he is
// there, with new tags. Somebody may also have changed without anybody having been told of it yet
// (core/serf/coalesce.h); he is looked at again, since that may never be told.
//
// Owned by the event router; control thread only. Bound: `waits_max` waits, one for each member and
// delay; there is none for those beyond it.
#pragma once

#include <compare>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "agent/events/event.h"
#include "agent/events/filter.h"
#include "agent/loop/event_loop.h"

namespace starling::agent {

class DelayedEvents {
 public:
  struct Callbacks {
    // Whether the member is still what this event has made of it.
    std::function<bool(MemberEventKind change, std::string_view name)> is_still;
    // For the handlers with this delay: HandlerEvent::delay.
    std::function<void(HandlerEvent event)> on_due;
  };
  DelayedEvents(EventLoop& loop, Callbacks callbacks, std::size_t waits_max);
  ~DelayedEvents();
  DelayedEvents(const DelayedEvents&) = delete;
  DelayedEvents& operator=(const DelayedEvents&) = delete;

  // Those that have a delay count from the next event on; waits that none of them has are over.
  void set_scripts(std::span<const EventScript> scripts);

  // Everybody has been told of this event. How many waits found no room.
  std::size_t told(const HandlerEvent& event);

  std::size_t waits() const { return waits_.size(); }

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
  void end_older(const MemberInfo& member, MemberEventKind change);
  void schedule();
  void fall_due();

  EventLoop& loop_;
  const Callbacks callbacks_;
  const std::size_t waits_max_;
  std::set<Rule> rules_;
  Waits waits_;
  std::set<Due> due_;  // the same in their order
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
