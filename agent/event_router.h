// Routes engine events to the log, the metrics, the event handlers and the clients.
//
// Also runs the handlers and buffers events for coalescing. Owned by the agent; control thread
// only.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "agent/api/rpc/messages.h"
#include "agent/base/log/log.h"
#include "agent/bench/tally.h"
#include "agent/config/config.h"
#include "agent/handlers/delayed_events.h"
#include "agent/handlers/handlers.h"
#include "agent/handlers/member_checkpoint.h"
#include "agent/handlers/ordered_handlers.h"
#include "agent/handlers/pipeline.h"
#include "agent/member_services.h"
#include "agent/status/burst_counter.h"
#include "agent/status/history.h"
#include "agent/status/metrics.h"
#include "core/swim/detect_time.h"
#include "node/member/mirror/mirror.h"
#include "node/member/query/query_manager.h"
#include "node/node.h"
#include "node/state/snapshot.h"

namespace starling::agent {

// Parses event handler specifications that have already been validated.
std::vector<EventScript> scripts_of(const std::vector<std::string>& handlers);

class EventRouter {
 public:
  // A callback through which a server streams events to its clients.
  using Listener = std::function<void(const HandlerEvent& event, bool coalesce)>;
  // Is offered each user event that needs neither ordering nor coalescing, in the engine's memory.
  // The view is valid during the call. If it returns false, the Listener receives a copy.
  using ViewListener = std::function<bool(const UserEventView& event)>;
  // All references must outlive the router.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Metrics& metrics;
    MembersMirror& members;
    MemberHistory& history;
    QueryManager& query_manager;
    MemberServices& member_services;
    BenchTally& bench_tally;
    BacklogPool& backlogs;
    node::Node& node;
    std::function<const Tags&()> tags;  // the local member's current tags
    // Returns true for a member that has moved to another cell, and whose events
    // on_remote_member() now receives. May be empty.
    std::function<bool(std::string_view name)> has_moved = {};
    // Returns true for a row from a cell out of which this agent has moved.
    std::function<bool(const events::Member&)> is_former_peer = [](const auto&) { return false; };
  };
  explicit EventRouter(Parts parts);
  EventRouter(const EventRouter&) = delete;
  EventRouter& operator=(const EventRouter&) = delete;

  void listen(Listener listener, ViewListener takes_view = {}) {
    listeners_.emplace_back(std::move(listener), std::move(takes_view));
  }

  // Handles an event from the member. See member::Host::on_member() for `before`.
  void on_event(const Event& event, MemberStatus before, std::string_view signer = {});
  // Passes a change in another cell to the handlers and clients.
  void on_remote_member(const events::Member& event, MemberStatus before);
  // Handles a query from the QueryManager that matches the local member.
  void on_query(SeenQuery query);
  // Passes an ordered event, or a gap without a position, to the clients and handlers of ordinary
  // user events.
  void on_ordered(const HandlerEvent& event);
  // Immediately delivers all events that are buffered for coalescing, and reports the sums of
  // metrics and log lines.
  void flush();
  // Runs the event loop until every queued event has started its handlers, for at most `limit`.
  void start_queued_handlers(Duration limit);
  // Queues the scripts that the earlier run has saved. `content` is that of Node::handlers_file,
  // and must be valid.
  void restore_handlers(std::string_view content);
  // Starts no further script, waits at most `limit` for those that are starting, and
  // passes the queued ones to the storage. The event loop must not run afterwards.
  void save_handlers(Duration limit);
  // Replaces the handlers after a configuration reload.
  void set_handlers(const std::vector<std::string>& handlers);
  EventHandlers& handlers() { return handlers_; }
  OrderedHandlers& ordered_handlers() { return ordered_handlers_; }
  HandlerStats handler_stats() const {
    return {handlers_.dropped() + ordered_handlers_.dropped(), ordered_handlers_.lags()};
  }

 private:
  void on_member(const events::Member& event, bool was_failed);
  void on_user(const events::User& event, std::string_view signer);
  const HandlerEvent& copy_of(const events::User& event, std::string_view signer);
  void log_received(const HandlerEvent& event);
  void take(Instant at, const events::Gap& gap);
  void take(Instant at, const events::Query& event);
  void take(Instant at, const events::Trace& event);
  // member::Member handles the other kinds, or the agent has no use for them.
  void take(Instant, const auto&) {}
  // Returns the longest time for which coalescing may delay this event. Zero selects Serf's default
  // periods.
  Duration coalesce_delay(const events::Member& event, bool was_failed) const;
  void record_user_event(std::string_view name);
  void count_user_events(std::string_view name, std::uint64_t count);
  void count_query(std::string_view name);
  EventHandlers::Options handler_options();
  // receives the events that leave `pipeline_`
  void publish(const HandlerEvent& event, bool coalesce);
  void start_checkpoints();
  void note_liveness(const events::Member& event, MemberStatus before);
  void save_members(node::Cursors& changes);
  void record_running(bool with_ids);
  void on_handler_progress();
  void publish_gap(const HandlerEvent& event);
  bool still_applies(MemberEventKind change, std::string_view name) const;
  void on_report(const HandlerReport& report);  // called when a handler exits

  const Parts parts_;
  const DetectTime detect_others_;  // the detection time of members without a `detect` tag
  std::vector<std::pair<Listener, ViewListener>> listeners_;
  bool has_user_handlers_ = false, has_member_handlers_ = false;
  EventHandlers handlers_;
  OrderedHandlers ordered_handlers_;
  DelayedEvents delayed_;
  EventPipeline pipeline_;
  std::optional<MemberCheckpoint> member_checkpoint_;  // with the node's checkpoints
  std::uint64_t restored_runs_ = 0;         // the file is cleared once these have started
  std::vector<std::uint64_t> interrupted_;  // see EventHandlers::skip_interrupted()
  HandlerEvent user_event_;                 // reused, so that a user event needs no allocation
  BurstCounter user_metrics_, user_lines_;
  CallbackHandle incidents_;
};

}  // namespace starling::agent
