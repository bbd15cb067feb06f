// Event coalescing: many events in a short time become few.
//
// protocol/serf section 13. The first event starts a quantum, every event restarts a quiescent
// period; when either ends, what was collected is flushed. Members: the latest event of each,
// unless it repeats what was last reported of that member. A join that an update follows is a join
// of the member with its newest tags: Serf tells of the update only, so that whoever sets a tag
// right after its start is never seen to join. User events: of each name those with the highest
// Lamport time. Machines driven by the caller's time, without a clock. Owned and called by the
// agent's control thread; they own copies of names, so unlike the rest of this directory they
// allocate.
//
// Some failures, and returns from them, are to be known sooner. They are held for a time of their
// own in front of all that: a failure and a return that meet there have not happened, and what is
// told from there takes the place of older events of that member that still wait for the periods.
//
// Bounds: the capacities given at construction. add() refuses when full: flush first, then add.
// The caller: if (!coalescer.add(...)) flush and add again; flush when now >= due(), and at the
// end.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/base/time.h"
#include "core/serf/member_event.h"
#include "wire/base/types.h"

namespace starling {

struct CoalescePeriods {
  Duration quantum = std::chrono::seconds(3);
  Duration quiescent = std::chrono::seconds(1);
};

// When to flush: the earlier of the end of the quantum and of the quiescent period.
class CoalesceTimer {
 public:
  explicit CoalesceTimer(CoalescePeriods periods) : periods_(periods) {}
  void event(Instant now) {
    if (!quantum_end_) quantum_end_ = now + periods_.quantum;
    quiescent_end_ = now + periods_.quiescent;
  }
  void stop() { quantum_end_.reset(); }
  std::optional<Instant> due() const {
    if (!quantum_end_) return std::nullopt;
    return std::min(*quantum_end_, quiescent_end_);
  }

 private:
  CoalescePeriods periods_;
  std::optional<Instant> quantum_end_;
  Instant quiescent_end_{};
};

// What was last reported of each member, so that a repeat can be left out. Bounded: beyond
// `names_max` the names reported longest ago are forgotten, a quarter of them at a time.
class LastReported {
 public:
  explicit LastReported(std::size_t names_max) : names_max_(names_max) {}
  // Notes the event and says whether it is worth reporting: a repeat is not, but for an update.
  bool report(const std::string& name, MemberEventKind kind);
  std::size_t size() const { return last_.size(); }

 private:
  struct Last {
    MemberEventKind kind;
    std::uint64_t order;
  };
  void forget_oldest();

  std::size_t names_max_;
  std::uint64_t order_ = 0;
  std::unordered_map<std::string, Last> last_;
};

// `Member` is what handlers need to know of a member (name, address, tags): a copy. `Same` says of
// two whether a handler would see no difference.
template <class Member, class Same = std::equal_to<Member>>
class MemberCoalescer {
 public:
  struct Limits {
    std::size_t members_max = 1024;      // collected between two flushes
    std::size_t remembered_max = 65536;  // whose last report is known
  };
  MemberCoalescer(CoalescePeriods periods, Limits limits)
      : timer_(periods), limits_(limits), last_(limits.remembered_max) {}

  // False when full: flush first. `wait`: of a failure that is to be known soon, or of a return
  // from failure, how long it is held at most. Zero: the periods count.
  bool add(MemberEventKind kind, std::string_view name, Member member, Instant now,
           Duration wait = {}) {
    const auto held = held_.find(name);
    if (held == held_.end()) {
      return wait > Duration::zero() ? hold(kind, name, std::move(member), now, wait)
                                     : gather(kind, name, std::move(member), now);
    }
    const MemberEventKind before = held->second.kind;
    const bool updated = before == MemberEventKind::join && kind == MemberEventKind::update;
    if (kind == before || updated) {
      held->second.member = std::move(member);
      return true;
    }
    if (wait == Duration::zero()) {
      if (!gather(kind, name, std::move(member), now)) return false;
    } else if (kind == MemberEventKind::join && !Same()(held->second.member, member)) {
      // Nobody will hear that it was gone, but its tags are news.
      if (!gather(MemberEventKind::update, name, std::move(member), now)) return false;
    }
    held_.erase(held);
    return true;
  }

  std::optional<Instant> due() const {
    const std::optional<Instant> gathered = timer_.due();
    if (held_.empty()) return gathered;
    return std::min(held_due_, gathered.value_or(Instant::max()));
  }

  // Calls on_event(MemberEventKind, std::vector<Member>&&) for what is due: once for each kind that
  // has members, kinds in the order of the enum, members by name; first for those that were held.
  template <class OnEvent>
  void flush_due(Instant now, OnEvent&& on_event) {
    tell_held(now, on_event);
    if (const auto at = timer_.due(); at && *at <= now) tell_gathered(on_event);
  }
  // The same for everything that waits.
  template <class OnEvent>
  void flush(OnEvent&& on_event) {
    tell_held(Instant::max(), on_event);
    tell_gathered(on_event);
  }

 private:
  struct Held {
    MemberEventKind kind;
    Member member;
    Duration wait;
    Instant due;
  };
  struct Latest {
    MemberEventKind kind;
    Member member;
    bool updated = false;  // a join with an update behind it
  };
  struct Told {
    std::array<std::vector<Member>, member_event_kinds> by_kind;
    void add(MemberEventKind kind, Member&& member) {
      by_kind[static_cast<std::size_t>(kind)].push_back(std::move(member));
    }
    template <class OnEvent>
    void tell(OnEvent&& on_event) {
      for (std::size_t kind = 0; kind < by_kind.size(); ++kind) {
        if (by_kind[kind].empty()) continue;
        on_event(static_cast<MemberEventKind>(kind), std::move(by_kind[kind]));
      }
    }
  };

  bool hold(MemberEventKind kind, std::string_view name, Member member, Instant now,
            Duration wait) {
    if (held_.size() >= limits_.members_max) return false;
    if (held_.empty()) held_due_ = Instant::max();
    held_due_ = std::min(held_due_, now + wait);
    held_.emplace(std::string(name), Held{kind, std::move(member), wait, now + wait});
    return true;
  }

  bool gather(MemberEventKind kind, std::string_view name, Member member, Instant now) {
    const auto at = latest_.find(name);
    if (at == latest_.end() && latest_.size() >= limits_.members_max) return false;
    timer_.event(now);
    if (at == latest_.end()) {
      latest_.emplace(std::string(name), Latest{kind, std::move(member)});
    } else if (at->second.kind == MemberEventKind::join && kind == MemberEventKind::update) {
      at->second = Latest{MemberEventKind::join, std::move(member), true};
    } else {
      at->second = Latest{kind, std::move(member)};
    }
    return true;
  }

  // With those that are due go all others that would not wait for longer than they did.
  template <class OnEvent>
  void tell_held(Instant now, OnEvent&& on_event) {
    if (held_.empty() || held_due_ > now) return;
    Duration longest{};
    for (const auto& [name, held] : held_) {
      if (held.due <= now) longest = std::max(longest, held.wait);
    }
    held_due_ = Instant::max();
    Told told;
    for (auto at = held_.begin(); at != held_.end();) {
      Held& held = at->second;
      if (held.wait > longest) {
        held_due_ = std::min(held_due_, held.due);
        ++at;
        continue;
      }
      latest_.erase(at->first);  // it is older
      if (last_.report(at->first, held.kind)) told.add(held.kind, std::move(held.member));
      at = held_.erase(at);
    }
    told.tell(on_event);
  }

  template <class OnEvent>
  void tell_gathered(OnEvent&& on_event) {
    timer_.stop();
    Told told;
    for (auto& [name, latest] : latest_) {
      if (!last_.report(name, latest.kind)) {
        // Nobody has heard that it was gone, but its tags are news.
        if (!latest.updated) continue;
        latest.kind = MemberEventKind::update;
        last_.report(name, latest.kind);
      }
      told.add(latest.kind, std::move(latest.member));
    }
    latest_.clear();
    told.tell(on_event);
  }

  CoalesceTimer timer_;
  Limits limits_;
  LastReported last_;
  std::map<std::string, Latest, std::less<>> latest_;
  std::map<std::string, Held, std::less<>> held_;
  Instant held_due_{};  // of the first of them, or earlier
};

// `Event` is the whole event: a copy. Only events that may coalesce belong here; the others pass.
template <class Event>
class UserCoalescer {
 public:
  UserCoalescer(CoalescePeriods periods, std::size_t events_max)
      : timer_(periods), events_max_(events_max) {}

  // False when full: flush first.
  bool add(LamportTime time, std::string_view name, Event event, Instant now) {
    auto at = latest_.find(name);
    const bool older = at != latest_.end() && time < at->second.time;
    const bool newer = at != latest_.end() && at->second.time < time;
    if (!older && !newer && size_ >= events_max_) return false;
    timer_.event(now);
    if (older) return true;
    if (at == latest_.end()) at = latest_.emplace(std::string(name), Latest{time, {}}).first;
    Latest& latest = at->second;
    if (newer) {
      size_ -= latest.events.size();
      latest.events.clear();
      latest.time = time;
    }
    latest.events.push_back(std::move(event));
    ++size_;
    return true;
  }

  std::optional<Instant> due() const { return timer_.due(); }

  // Calls on_event(Event&&) for each event kept: by time, those of one time by name, then in order
  // of arrival.
  template <class OnEvent>
  void flush(OnEvent&& on_event) {
    timer_.stop();
    std::multimap<LamportTime, Latest*> by_time;  // those of one time stay in order
    for (auto& [name, latest] : latest_) by_time.emplace(latest.time, &latest);
    for (const auto& [time, latest] : by_time) {
      for (Event& event : latest->events) on_event(std::move(event));
    }
    latest_.clear();
    size_ = 0;
  }

 private:
  struct Latest {
    LamportTime time;
    std::vector<Event> events;
  };
  CoalesceTimer timer_;
  std::size_t events_max_;
  std::size_t size_ = 0;
  std::map<std::string, Latest, std::less<>> latest_;
};

}  // namespace starling
