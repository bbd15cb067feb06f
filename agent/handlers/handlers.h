// Runs event handler scripts: one event at a time, and the scripts of an event in sequence.
//
// See protocol/serf section 16.4. The control thread submits events and a worker thread runs the
// scripts, so a slow script delays only other scripts. Scripts are selected at submission, so a
// reload applies from the next event on.
//
// In Serf, events and queries share one queue, so a slow script makes queries miss their deadline.
// They share one queue here too, but a query waits at most `query_wait_max` and then runs
// concurrently with the work ahead of it. Likewise, a query delays the events behind it by at most
// `query_wait_max`.
//
// Owned by the agent; call from the control thread. `on_report` and `on_slow` run on the worker
// thread. At most `events_max` user events and `events_max` other events are queued or running.
// No user event is added while their payloads total `bytes_max`. Further events are dropped and
// counted. `gap` handlers receive the number of dropped user events once half of the queue is free.
// At most `concurrent_queries_max` queries run concurrently.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "agent/base/script.h"
#include "agent/handlers/event.h"
#include "agent/handlers/filter.h"
#include "io/thread/thread.h"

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
    std::size_t events_max = 1024;
    std::size_t bytes_max = 64U << 20;
    std::size_t concurrent_queries_max = 16;
    Duration query_wait_max = std::chrono::milliseconds(500);
    bool adopt_orphans = false;  // see ScriptRunner::adopt_orphans
    ScriptLimits limits;
    std::function<void(const HandlerReport&)> on_report;
    std::function<void(const std::string& command)> on_slow;  // the script exceeded slow_after
  };

  // Copies the process environment. The worker starts with the first event that matches a script,
  // or immediately if `adopt_orphans` is set.
  explicit EventHandlers(Options options);
  ~EventHandlers();
  EventHandlers(const EventHandlers&) = delete;
  EventHandlers& operator=(const EventHandlers&) = delete;

  // Ignores the scripts that OrderedHandlers runs.
  void set_scripts(std::vector<EventScript> scripts);

  // Returns false and drops the event if the queue is full or the worker thread cannot be started.
  // Events that match no script are not queued.
  bool submit(const HandlerEvent& event, const HandlerSelf& self);
  // Runs one script at once, outside the queue and its limits. `on_end` is called once, on any
  // thread, unless stop() comes first.
  void run_concurrently(std::shared_ptr<const HandlerEvent> event, const HandlerSelf& self,
                        std::string command, std::function<void(const ScriptResult&)> on_end);
  // Returns true if a script matches the event.
  bool wants(const HandlerEvent& event) const;
  // Queues the gap for dropped user events, if there is one and the queue has space. Call it after
  // each report.
  void submit_gap(const HandlerSelf& self);

  std::uint64_t dropped() const { return dropped_; }
  // Returns the number of queued or running events.
  std::size_t pending() const { return pending_.load(std::memory_order_relaxed); }
  // Returns the number of events with a script that has not started or not received all its input.
  std::size_t unstarted() const { return unstarted_.load(std::memory_order_relaxed); }

  // Stops the worker and starts no more scripts. Running scripts continue. Idempotent.
  void stop();

 private:
  struct Work {
    std::shared_ptr<const HandlerEvent> event;
    std::vector<std::string> environment;
    std::vector<std::string> commands;
    Instant since{};
    std::size_t next = 0;  // index of the next command; 0 while queued
    bool responded = false;

    bool is_query() const { return event->kind == HandlerEvent::Kind::query; }
  };
  bool has_space(const HandlerEvent& event) const;
  bool enqueue(const HandlerEvent& event, const HandlerSelf& self);
  std::vector<std::string> environment_for(const HandlerEvent& event,
                                           const HandlerSelf& self) const;
  bool start_worker();
  void run();
  // Worker thread only.
  void take(std::shared_ptr<Work> work);
  void start_due();
  void run_next(const std::shared_ptr<Work>& work);
  void on_end(const std::shared_ptr<Work>& work, const std::string& command, ScriptResult result);

  const Options options_;
  std::vector<std::string> environment_;
  std::vector<EventScript> scripts_;
  std::uint64_t dropped_ = 0;
  std::uint64_t missed_ = 0;  // user events that the next gap reports
  bool has_gap_script_ = false;
  bool stopped_ = false;

  // Counters read by the control thread; they publish no other data.
  std::atomic<std::size_t> pending_ = 0, unstarted_ = 0;
  std::atomic<std::size_t> user_events_ = 0, user_bytes_ = 0;  // the part of pending_; with gaps

  EventLoop loop_;                        // worker thread only, except post()
  std::unique_ptr<ScriptRunner> runner_;  // worker thread only
  // queued and running work, in arrival order; worker thread only
  std::list<std::shared_ptr<Work>> queue_;
  io::Thread worker_;
};

}  // namespace starling::agent
