// Event coalescing: merges a burst of events into a few (protocol/serf section 13).
//
// The first event starts a fixed period, the quantum. Every event restarts a second period, the
// quiescent period. The collected events are flushed when either period ends. - Member events:
// keeps the latest event of each member, unless it repeats the last one reported.
//   A join followed by an update becomes a join with the newest tags. (Serf reports only the
//   update, so it loses the join of a member that sets a tag right after starting.)
// - User events: keeps, for each name, the events with the highest Lamport time. The times of fleet
//   events and of other events come from different clocks, so between those the later arrival wins.
//
// Urgent failures, and recoveries from them, bypass the two periods and are held for their own,
// shorter time. A failure and a recovery that are held together cancel out. A held event that is
// reported replaces any older event of that member that is still waiting for the periods.
//
// The caller supplies the time. Owned and called by the agent's control thread. Unlike the rest of
// this directory, the coalescers allocate, because they own copies of names.
//
// Bounds: the capacities given at construction. If add() returns false, flush and add again. Also
// flush when now >= due(), and at shutdown.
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

// Tracks the flush deadline: the end of the quantum or of the quiescent period, whichever is first.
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

// Remembers the last event kind reported for each member, to suppress repeats. At `names_max`
// names, the least recently reported half is evicted.
class LastReported {
 public:
  explicit LastReported(std::size_t names_max) : names_max_(names_max) {}
  // Records the event and returns whether to report it. Repeats are suppressed, except for updates.
  bool report(const std::string& name, MemberEventKind kind);
  std::size_t size() const { return newer_.size() + older_.size(); }

 private:
  std::size_t names_max_;
  std::unordered_map<std::string, MemberEventKind> newer_, older_;
};

// `Member` is a copy of the member data that handlers need (name, address, tags). `Same` returns
// true if a handler would see no difference between two of them.
template <class Member, class Same = std::equal_to<Member>>
class MemberCoalescer {
 public:
  struct Limits {
    std::size_t members_max = 1024;      // collected between two flushes
    std::size_t remembered_max = 65536;  // members whose last reported event is remembered
  };
  MemberCoalescer(CoalescePeriods periods, Limits limits)
      : timer_(periods), limits_(limits), last_(limits.remembered_max) {}

  // Returns false when full, and leaves `member` intact; flush and retry. If `wait` is nonzero, the
  // event is an urgent failure or recovery and is held for at most `wait`. If it is zero, the
  // coalescing periods apply.
  bool add(MemberEventKind kind, std::string_view name, Member&& member, Instant now,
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
    const bool returns_changed =
        kind == MemberEventKind::join && !Same()(held->second.member, member);
    if (wait == Duration::zero()) {
      if (!gather(kind, name, std::move(member), now)) return false;
      latest_.find(name)->second.updated = returns_changed;
    } else if (returns_changed) {
      // The failure and the recovery cancel out, but the changed tags must be reported.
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

  // Calls on_event(MemberEventKind, std::vector<Member>&&) once per kind that has due events. Held
  // (urgent) events come first. Kinds are in enum order and members in name order.
  template <class OnEvent>
  void flush_due(Instant now, OnEvent&& on_event) {
    flush_held(now, on_event);
    if (const auto at = timer_.due(); at && *at <= now) flush_gathered(on_event);
  }
  // Like flush_due(), but reports all pending events, due or not.
  template <class OnEvent>
  void flush(OnEvent&& on_event) {
    flush_held(Instant::max(), on_event);
    flush_gathered(on_event);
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
    bool updated = false;  // a join that was followed by an update
  };
  struct Batch {
    std::array<std::vector<Member>, member_event_kinds> by_kind;
    void add(MemberEventKind kind, Member&& member) {
      by_kind[static_cast<std::size_t>(kind)].push_back(std::move(member));
    }
    template <class OnEvent>
    void emit(OnEvent&& on_event) {
      for (std::size_t kind = 0; kind < by_kind.size(); ++kind) {
        if (by_kind[kind].empty()) continue;
        on_event(static_cast<MemberEventKind>(kind), std::move(by_kind[kind]));
      }
    }
  };

  bool hold(MemberEventKind kind, std::string_view name, Member&& member, Instant now,
            Duration wait) {
    if (held_.size() >= limits_.members_max) return false;
    if (held_.empty()) held_due_ = Instant::max();
    held_due_ = std::min(held_due_, now + wait);
    held_.emplace(std::string(name), Held{kind, std::move(member), wait, now + wait});
    return true;
  }

  bool gather(MemberEventKind kind, std::string_view name, Member&& member, Instant now) {
    const auto at = latest_.lower_bound(name);
    const bool is_new = at == latest_.end() || at->first != name;
    if (is_new && latest_.size() >= limits_.members_max) return false;
    timer_.event(now);
    if (is_new) {
      latest_.emplace_hint(at, std::string(name), Latest{kind, std::move(member)});
    } else if (at->second.kind == MemberEventKind::join && kind == MemberEventKind::update) {
      at->second = Latest{MemberEventKind::join, std::move(member), true};
    } else {
      at->second = Latest{kind, std::move(member)};
    }
    return true;
  }

  // Reports the held events that are due. Other held events are reported early in the same batch if
  // their `wait` is at most the longest `wait` of the due events.
  template <class OnEvent>
  void flush_held(Instant now, OnEvent&& on_event) {
    if (held_.empty() || held_due_ > now) return;
    Duration longest{};
    for (const auto& [name, held] : held_) {
      if (held.due <= now) longest = std::max(longest, held.wait);
    }
    held_due_ = Instant::max();
    Batch batch;
    for (auto at = held_.begin(); at != held_.end();) {
      Held& held = at->second;
      if (held.wait > longest) {
        held_due_ = std::min(held_due_, held.due);
        ++at;
        continue;
      }
      latest_.erase(at->first);  // superseded by the held event
      if (last_.report(at->first, held.kind)) batch.add(held.kind, std::move(held.member));
      at = held_.erase(at);
    }
    batch.emit(on_event);
  }

  template <class OnEvent>
  void flush_gathered(OnEvent&& on_event) {
    timer_.stop();
    Batch batch;
    for (auto& [name, latest] : latest_) {
      if (!last_.report(name, latest.kind)) {
        // The join is suppressed as a repeat, but the changed tags must be reported.
        if (!latest.updated) continue;
        latest.kind = MemberEventKind::update;
        last_.report(name, latest.kind);
      }
      batch.add(latest.kind, std::move(latest.member));
    }
    latest_.clear();
    batch.emit(on_event);
  }

  CoalesceTimer timer_;
  Limits limits_;
  LastReported last_;
  std::map<std::string, Latest, std::less<>> latest_;
  std::map<std::string, Held, std::less<>> held_;
  Instant held_due_{};  // at or before the earliest deadline in held_
};

// `Event` is a copy of the whole event. The caller adds only events that allow coalescing.
template <class Event>
class UserCoalescer {
 public:
  UserCoalescer(CoalescePeriods periods, std::size_t events_max)
      : timer_(periods), events_max_(events_max) {}

  // Returns false when full; flush and retry. `sender` identifies a sender whose events arrive in
  // order, or is 0. Its event replaces its earlier one with the same name and Lamport time.
  bool add(LamportTime time, std::string_view name, Event event, Instant now,
           std::uint64_t sender = 0, bool fleet = false) {
    auto at = latest_.find(name);
    const bool known = at != latest_.end();
    const bool older = known && time < at->second.times[fleet];
    const bool newer =
        known && !older && (at->second.times[fleet] < time || at->second.fleet != fleet);
    if (!older && !newer && size_ >= events_max_) return false;
    timer_.event(now);
    if (older) return true;
    if (!known) at = latest_.emplace(std::string(name), Latest{}).first;
    Latest& latest = at->second;
    latest.times[fleet] = time;
    latest.fleet = fleet;
    if (newer) {
      size_ -= latest.events.size();
      latest.events.clear();
    }
    if (sender != 0) {
      size_ -=
          std::erase_if(latest.events, [&](const Kept& kept) { return kept.sender == sender; });
    }
    latest.events.push_back({std::move(event), sender, ++arrivals_});
    ++size_;
    return true;
  }

  std::optional<Instant> due() const { return timer_.due(); }

  // Calls on_event(Event&&) for each retained event, ordered by Lamport time, then by arrival.
  // Fleet events and other events are interleaved by arrival.
  template <class OnEvent>
  void flush(OnEvent&& on_event) {
    timer_.stop();
    std::array<std::map<std::pair<LamportTime, std::uint64_t>, Event*>, 2> ordered;
    for (auto& [name, latest] : latest_) {
      for (Kept& kept : latest.events)
        ordered[latest.fleet][{latest.times[latest.fleet], kept.arrival}] = &kept.event;
    }
    const auto next_arrival = [](const auto& events) {
      return events.empty() ? UINT64_MAX : events.begin()->first.second;
    };
    while (!ordered[0].empty() || !ordered[1].empty()) {
      auto& events = ordered[next_arrival(ordered[1]) < next_arrival(ordered[0])];
      on_event(std::move(*events.extract(events.begin()).mapped()));
    }
    latest_.clear();
    size_ = 0;
  }

 private:
  struct Kept {
    Event event;
    std::uint64_t sender, arrival;
  };
  struct Latest {
    std::array<LamportTime, 2> times{};  // the highest of other events, and of fleet events
    bool fleet = false;                  // applies to all `events`
    std::vector<Kept> events;
  };
  std::uint64_t arrivals_ = 0;
  CoalesceTimer timer_;
  std::size_t events_max_;
  std::size_t size_ = 0;
  std::map<std::string, Latest, std::less<>> latest_;
};

}  // namespace starling
