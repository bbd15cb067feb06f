// Where everything goes that the engine says: to the log, the mirror, the snapshot, the metrics,
// the handlers and the clients.
//
// Runs the handlers and holds back what is told together. Owned by the agent, control thread only.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "agent/cluster/name_conflict.h"
#include "agent/cluster/query_manager.h"
#include "agent/config/config.h"
#include "agent/events/delayed_events.h"
#include "agent/events/handlers.h"
#include "agent/events/pipeline.h"
#include "agent/log/log.h"
#include "agent/members/history.h"
#include "agent/members/mirror.h"
#include "agent/metrics/metrics.h"
#include "agent/ordered_broadcast.h"
#include "agent/snapshot/snapshot.h"
#include "core/swim/detect_time.h"

namespace starling::agent {

// The scripts of a configuration, which has been checked.
std::vector<EventScript> scripts_of(const std::vector<std::string>& handlers);

class EventRouter {
 public:
  // A door that shows its clients what happens.
  using Listener = std::function<void(const HandlerEvent& event, bool coalesce)>;
  // All outlive the router.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Metrics& metrics;
    MembersMirror& members;
    MemberHistory& history;
    QueryManager& desk;
    NameConflictResolver& name_vote;
    OrderedBroadcast& ordered_broadcast;
    Snapshot* snapshot;                                  // nullptr: none is kept
    std::function<const Tags&()> tags;                   // the agent's own, as they are now
    std::function<void(const Endpoint& place)> on_lost;  // a failed member was forgotten
  };
  explicit EventRouter(Parts parts);
  EventRouter(const EventRouter&) = delete;
  EventRouter& operator=(const EventRouter&) = delete;

  void listen(Listener listener) { listeners_.push_back(std::move(listener)); }

  // What the engine says.
  void on_event(const Event& event);
  // A query that is for this agent, from the desk.
  void on_query(SeenQuery query);
  // An ordered event in its place, or a gap.
  void on_ordered(const HandlerEvent& event) { publish(event, false); }
  // What waits to be told together with more of its kind, now.
  void flush() { pipeline_.flush(); }
  // After a reload.
  void set_handlers(const std::vector<std::string>& handlers);
  EventHandlers& handlers() { return handlers_; }

 private:
  void take(Instant at, const events::Member& event);
  void take(Instant at, const events::User& event);
  void take(Instant at, const events::Query& event);
  void take(Instant at, const events::QueryAck& event);
  void take(Instant at, const events::QueryResponse& event);
  void take(Instant at, const events::QueryDone& event);
  void take(Instant at, const events::Conflict& event);
  void take(Instant at, const events::Trace& event);
  void take(Instant, const events::Done&) {}  // answers go to who asked
  void take(Instant, const events::Stats&) {}
  void take(Instant, const events::DeliveryReport&) {}
  void take(Instant, const events::DirectMessage& note) { parts_.ordered_broadcast.take(note); }
  // How long what happens to this member is held back to be told with others; zero: as in Serf.
  Duration wait_of(const events::Member& event, bool was_failed) const;
  void count_query(std::string_view name);
  EventHandlers::Options handler_options();
  void publish(const HandlerEvent& event, bool coalesce);  // what has passed the pipeline
  void run_handlers(const HandlerEvent& event);
  bool is_still(MemberEventKind change, std::string_view name) const;
  void on_report(const HandlerReport& report);  // a handler has ended

  const Parts parts_;
  const DetectTime detect_others_;  // of members that do not say it themselves
  std::vector<Listener> listeners_;
  EventHandlers handlers_;
  DelayedEvents patient_;
  EventPipeline pipeline_;
};

}  // namespace starling::agent
