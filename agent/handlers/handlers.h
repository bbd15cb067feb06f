// Runs event handler scripts. See protocol/serf section 16.4.
//
// Each command has its own queue and runs for one event at a time, so a slow handler fills only its
// own Backlog. Commands that handle only member events share a queue, because they usually depend
// on the order of joins and leaves. A command's queries have a further queue.
//
// As in Serf, scripts run one after another, in the order of their events and of the configuration.
// But a queue whose oldest event has waited for `wait_max` no longer delays the others.
//
// An event that does not fit is counted, and `gap` handlers later receive that number. Scripts are
// selected at submission, so a reload applies from the next event on. A script counts as run once
// it has started, so one that restarts its own agent does not run again. Control thread only; a
// worker thread starts the scripts and serves their pipes.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/base/script.h"
#include "agent/handlers/backlog.h"
#include "agent/handlers/filter.h"
#include "agent/handlers/saved_runs.h"
#include "io/thread/thread.h"
#include "node/state/checkpoints.h"

namespace starling::agent {

// The outcome of one script.
struct HandlerReport {
  std::shared_ptr<const HandlerEvent> event;
  std::string command;
  ScriptResult result;
  // True if this is the query's first script that succeeded with output. The agent sends
  // result.output unchanged as the response, or rejects it if it is too large.
  bool responds = false;
};

class EventHandlers {
 public:
  struct Options {
    // Per command. Queries have deadlines, so a long queue of them is of no use.
    std::size_t concurrent_queries_max = 16, query_bytes_max = 1U << 20;
    Duration wait_max = std::chrono::milliseconds(500);
    bool adopt_orphans = false;  // see ScriptRunner::adopt_orphans
    ScriptLimits limits = {};
    // Returns the local member. Called once for each event that has a script.
    std::function<HandlerSelf()> self = [] { return HandlerSelf(); };
    std::function<void(const HandlerReport&)> on_report = [](const HandlerReport&) {};
    // A script for an event, but not for a query, has started or ended.
    std::function<void()> on_progress = [] {};
    // The script has exceeded ScriptLimits::slow_after.
    std::function<void(const std::string& command)> on_slow = [](const std::string&) {};
  };

  // Copies the process environment. The worker starts with the first event that matches a script,
  // or immediately if `adopt_orphans` is set. `loop` and `pool` must outlive this object.
  EventHandlers(EventLoop& loop, BacklogPool& pool, Options options);
  ~EventHandlers();
  EventHandlers(const EventHandlers&) = delete;
  EventHandlers& operator=(const EventHandlers&) = delete;

  // The scripts that OrderedHandlers runs receive only what defer() has queued.
  void set_scripts(std::vector<EventScript> scripts);

  // Queues the event for each script that matches it.
  void submit(const HandlerEvent& event);
  // Runs one script at once, outside the queues and their limits. `on_end` is called once, from the
  // event loop, unless stop() comes first. skip_interrupted() applies to a sequenced event only
  // after its second
  // interruption.
  void run_concurrently(std::shared_ptr<const HandlerEvent> event, std::string command,
                        std::function<void(const ScriptResult&)> on_end);

  // These count scripts, of which one event can have several.
  std::uint64_t dropped() const { return dropped_; }
  // Those that have not started.
  std::size_t unstarted() const { return unstarted_; }

  // Counts the queued and refused scripts for events, and those of them that have started, or
  // whose gap has.
  node::Checkpoints::Progress progress() const {
    return {last_run_, unsettled_.empty() ? last_run_ : *unsettled_.begin() - 1};
  }
  // A script for an event, identified by a hash of both.
  struct Started {
    std::uint64_t id = 0;
    std::string command;     // empty if the script runs again after an interruption
    bool sequenced = false;  // the journal repeats the event after a graceful exit too
  };
  std::vector<Started> running() const;
  // Skips each of these scripts once if its event is repeated, because a crash has interrupted it
  // and it may be the cause. Call before restore().
  void skip_interrupted(std::multiset<std::uint64_t> ids) { interrupted_ = std::move(ids); }

  // Starts no further script. Events are still queued.
  void suspend() { suspended_ = true; }
  // Returns true while the worker has yet to start a script that has left its queue.
  bool is_starting() const;
  // Queues a script for save(). Call after suspend().
  void defer(const HandlerEvent& event, const std::string& command);
  // Returns true until the restored scripts with this command have ended.
  bool has_restored(const std::string& command) const;
  // Returns the queued scripts, except those for queries, and the gaps that are due, in the format
  // of saved_runs.h. Call on_saved() once that is durable.
  std::string save();
  void on_saved() { unsettled_.clear(); }
  // Queues the scripts of an earlier run whose commands are still configured. Reports the others as
  // gaps, and returns their number. Call after set_scripts(), before submit().
  std::size_t restore(const SavedRuns& saved);

  // Stops the worker and starts no more scripts. Running scripts continue. Idempotent.
  void stop();

 private:
  // What the scripts of one event share.
  struct Work {
    std::shared_ptr<const HandlerEvent> event;
    HandlerSelf self;
    Instant since{};
    std::size_t bytes = 0;
    bool responded = false;
    // Set for a restored script, whose input is the event's payload.
    std::optional<std::vector<std::string>> environment = {};

    std::vector<std::string> variables() const {
      return environment ? *environment : handler_environment(*event, self);
    }
    std::uint64_t id_for(const std::string& command) const;
    std::string input() const { return environment ? event->payload : handler_input(*event); }
  };
  struct Run {
    std::shared_ptr<Work> work;
    std::string command;
    std::uint64_t number = 0;  // orders the runs of all queues
    std::uint64_t id = 0;      // see Started; set while it runs
    std::uint64_t origin = 0;  // in `unsettled_`: the number, or that of the first run in a gap
  };
  struct QueueKey {
    std::string command;  // empty for the commands that handle only member events
    bool of_queries = false;
    friend auto operator<=>(const QueueKey&, const QueueKey&) = default;
  };
  struct Queue {
    Queue(EventHandlers& owner, const QueueKey& key);
    Backlog backlog;
    std::deque<Run> waiting;
    std::map<std::uint64_t, Run> running;         // by Run::number
    std::map<std::string, std::size_t> commands;  // counts the waiting and running scripts of each
    std::map<std::string, MissedCounts> events;   // refused, by command; for all `gap` handlers
    // Refused gaps, by command and HandlerEvent::missed_by.
    std::map<std::pair<std::string, std::string>, MissedCounts> gaps;
    std::uint64_t missed_from = 0;  // in `unsettled_` until those are reported
  };

  Queue& queue_for(const std::string& command, const HandlerEvent& event);
  std::shared_ptr<Work> make_work(HandlerEvent event) const;
  void offer(const HandlerEvent& event, std::uint64_t origin = 0);
  void enqueue(Queue& queue, std::shared_ptr<Work> work, const std::string& command,
               std::uint64_t origin = 0);
  void release(Queue& queue, const Run& run);
  void settle(std::uint64_t origin);
  void drop(Queue& queue, const HandlerEvent& event, const std::string& command,
            std::uint64_t origin);
  void evict(Queue& queue);
  void report_gaps(Queue& queue);
  void report_missed(std::map<std::string, MissedCounts> by_command, std::uint64_t origin);
  Instant start_time(const Run& run) const;
  void start_first(Queue& queue);
  void dispatch();
  void start(const Run& run, std::function<void()> on_start,
             std::function<void(const ScriptResult&)> on_end);
  void post(std::function<void()> callback);
  bool start_worker();
  void run_worker();

  EventLoop& loop_;
  BacklogPool& pool_;
  const Options options_;
  const std::vector<std::string> environment_;
  std::vector<EventScript> scripts_;
  std::map<QueueKey, Queue> queues_;  // those that are not idle
  std::uint64_t last_run_ = 0, dropped_ = 0;
  std::size_t unstarted_ = 0;
  std::multiset<std::uint64_t> unsettled_;  // see progress()
  std::multiset<std::uint64_t> interrupted_;
  std::list<Started> concurrent_;  // outside the queues
  bool suspended_ = false;
  EventLoop::TimerId timer_ = 0;
  // Posted callbacks may outlive this object.
  const std::shared_ptr<bool> stopped_ = std::make_shared<bool>(false);

  EventLoop worker_loop_;                 // worker thread only, except post()
  std::unique_ptr<ScriptRunner> runner_;  // worker thread only
  io::Thread worker_;
};

}  // namespace starling::agent
