// Coalesces the engine's events and passes them to one sink, which feeds handlers and streams.
//
// See protocol/serf section 13. Member events and coalescable user events wait for the coalescing
// period. Other user events bypass it, so they may overtake waiting events. The failure or
// recovery of a member that has a detection time waits for a shorter period. Owned by the agent;
// control thread only.
#pragma once

#include <functional>

#include "agent/base/event_loop.h"
#include "agent/handlers/event.h"
#include "core/serf/coalesce.h"
#include "node/state/checkpoints.h"

namespace starling::agent {

class EventPipeline {
 public:
  // `coalesce` is true if the event is a coalescable user event.
  using Sink = std::function<void(const HandlerEvent& event, bool coalesce)>;
  struct Limits {
    CoalescePeriods periods;
    std::size_t members_max = 1024;
    std::size_t user_events_max = 1024;
    // Waiting user events are delivered once this many bytes have arrived since the last delivery.
    std::size_t user_bytes_max = 1U << 20;
  };

  EventPipeline(EventLoop& loop, Sink sink, Limits limits);
  ~EventPipeline();
  EventPipeline(const EventPipeline&) = delete;
  EventPipeline& operator=(const EventPipeline&) = delete;

  // `wait` is the maximum delay of a failure or recovery; zero uses the coalescing periods.
  void member(MemberEventKind change, MemberInfo member, Duration wait = {});
  // Buffers a user event that asks for coalescing. The others are fields of events::User.
  void user(const HandlerEvent& event, std::uint64_t sender = 0, bool fleet = false);
  // Delivers all pending events now.
  void flush();
  bool holds_members() const { return members_.due().has_value(); }
  // Counts the user events that were taken for coalescing, and those of them that are settled.
  node::Checkpoints::Progress progress() const { return progress_; }

 private:
  struct SameToHandlers {
    bool operator()(const MemberInfo& a, const MemberInfo& b) const {
      return a.tags == b.tags && a.address == b.address && a.port == b.port;
    }
  };
  void deliver_members(MemberEventKind change, std::vector<MemberInfo>&& members);
  void flush_members();
  void flush_users();
  void schedule();

  EventLoop& loop_;
  Sink sink_;
  MemberCoalescer<MemberInfo, SameToHandlers> members_;
  UserCoalescer<HandlerEvent> users_;
  const std::size_t user_bytes_max_;
  std::size_t user_bytes_ = 0;
  node::Checkpoints::Progress progress_;
  EventLoop::TimerId timer_ = 0;
  Instant timer_due_ = Instant::max();
};

}  // namespace starling::agent
