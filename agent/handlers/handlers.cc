#include "agent/handlers/handlers.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "agent/base/shell.h"

namespace starling::agent {
namespace {

bool in_user_queue(const HandlerEvent& event) {
  return event.kind == HandlerEvent::Kind::user || event.missed > 0;
}

}  // namespace

EventHandlers::EventHandlers(Options options) : options_(std::move(options)) {
  environment_ = own_environment();
  if (options_.adopt_orphans) start_worker();
}

EventHandlers::~EventHandlers() {
  stop();
}

void EventHandlers::set_scripts(std::vector<EventScript> scripts) {
  scripts_ = std::move(scripts);
  std::erase_if(scripts_, [](const EventScript& script) { return script.filter.needs_consumer(); });
  has_gap_script_ = std::ranges::any_of(
      scripts_, [](const EventScript& script) { return script.filter.kind == "gap"; });
  if (!has_gap_script_) missed_ = 0;
}

bool EventHandlers::start_worker() {
  if (worker_.running()) return true;
  if (!loop_.open()) return false;
  auto started = io::Thread::start([this] { run(); });
  if (!started) return false;
  worker_ = std::move(*started);
  return true;
}

bool EventHandlers::wants(const HandlerEvent& event) const {
  return std::ranges::any_of(
      scripts_, [&](const EventScript& script) { return script.filter.matches(event); });
}

bool EventHandlers::has_space(const HandlerEvent& event) const {
  if (!in_user_queue(event)) return pending() < options_.events_max + user_events_;
  return missed_ == 0 && user_events_ < options_.events_max && user_bytes_ < options_.bytes_max;
}

bool EventHandlers::submit(const HandlerEvent& event, const HandlerSelf& self) {
  if (!wants(event)) return true;
  submit_gap(self);
  if (has_space(event) && enqueue(event, self)) return true;
  if (has_gap_script_ && in_user_queue(event)) missed_ += std::max<std::uint64_t>(event.missed, 1);
  if (event.missed > 0) return true;  // the next gap includes this one
  ++dropped_;
  return false;
}

void EventHandlers::submit_gap(const HandlerSelf& self) {
  if (missed_ == 0 || user_events_ > options_.events_max / 2) return;
  HandlerEvent gap;
  gap.kind = HandlerEvent::Kind::gap;
  gap.missed = missed_;
  if (enqueue(gap, self)) missed_ = 0;
}

bool EventHandlers::enqueue(const HandlerEvent& event, const HandlerSelf& self) {
  if (stopped_ || !start_worker()) return false;
  const auto work = std::make_shared<Work>();
  for (const EventScript& script : scripts_) {
    if (script.filter.matches(event)) work->commands.push_back(script.command);
  }
  if (in_user_queue(event)) {
    ++user_events_;
    user_bytes_ += event.payload.size();
  }
  work->environment = environment_for(event, self);
  work->event = std::make_shared<const HandlerEvent>(event);
  ++pending_;
  ++unstarted_;
  loop_.post([this, work] { take(work); });
  return true;
}

std::vector<std::string> EventHandlers::environment_for(const HandlerEvent& event,
                                                        const HandlerSelf& self) const {
  std::vector<std::string> environment = environment_;
  for (std::string& entry : handler_environment(event, self)) {
    environment.push_back(std::move(entry));
  }
  return environment;
}

void EventHandlers::run_concurrently(std::shared_ptr<const HandlerEvent> event,
                                     const HandlerSelf& self, std::string command,
                                     std::function<void(const ScriptResult&)> on_end) {
  if (stopped_) return;
  ScriptRunner::Callbacks callbacks;
  if (options_.on_slow) callbacks.on_slow = [this, command] { options_.on_slow(command); };
  callbacks.on_end = [this, event, command, on_end](const ScriptResult& result) {
    if (options_.on_report) options_.on_report({event, command, result});
    on_end(result);
  };
  if (!start_worker()) {
    return callbacks.on_end(
        {.end = ScriptResult::End::not_started, .status = EAGAIN, .output = {}});
  }
  loop_.post([this, event, command, callbacks, environment = environment_for(*event, self)] {
    runner_->run({.command = command, .environment = environment, .input = handler_input(*event)},
                 callbacks);
  });
}

void EventHandlers::stop() {
  stopped_ = true;
  if (!worker_.running()) return;
  loop_.post([this] { loop_.stop(); });
  worker_.join();
}

void EventHandlers::run() {
  // The control thread handles signals. Blocking SIGPIPE also keeps the process alive when a script
  // does not read its input.
  sigset_t all;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
  runner_ = std::make_unique<ScriptRunner>(loop_, options_.limits);
  if (options_.adopt_orphans) runner_->adopt_orphans();
  loop_.run();
  runner_.reset();
}

void EventHandlers::take(std::shared_ptr<Work> work) {
  work->since = EventLoop::now();
  queue_.push_back(std::move(work));
  start_due();
  if (queue_.back()->next == 0) loop_.after(options_.query_wait_max, [this] { start_due(); });
}

void EventHandlers::start_due() {
  const Instant now = EventLoop::now();
  std::vector<std::shared_ptr<Work>> due;
  bool after_event = false, after_query = false;
  std::size_t queries = 0;
  for (const auto& work : queue_) {
    queries += work->is_query() && work->next > 0 ? 1 : 0;
  }
  for (const auto& work : queue_) {
    const bool within_wait_limit = now - work->since < options_.query_wait_max;
    const bool queued_behind = work->is_query() ? after_event || after_query : after_query;
    const bool blocked = (queued_behind && within_wait_limit) || (!work->is_query() && after_event);
    const bool at_query_limit = work->is_query() && queries >= options_.concurrent_queries_max;
    if (work->next == 0 && !blocked && !at_query_limit) {
      due.push_back(work);
      queries += work->is_query() ? 1 : 0;
    }
    (work->is_query() ? after_query : after_event) = true;
  }
  for (const auto& work : due) run_next(work);
}

void EventHandlers::run_next(const std::shared_ptr<Work>& work) {
  const std::string& command = work->commands[work->next++];
  ScriptRunner::Callbacks callbacks;
  callbacks.on_end = [this, work, command](ScriptResult result) {
    on_end(work, command, std::move(result));
  };
  if (options_.on_slow) callbacks.on_slow = [this, command] { options_.on_slow(command); };
  if (work->next == work->commands.size()) callbacks.on_input_done = [this] { --unstarted_; };
  runner_->run(
      {.command = command, .environment = work->environment, .input = handler_input(*work->event)},
      std::move(callbacks));
}

void EventHandlers::on_end(const std::shared_ptr<Work>& work, const std::string& command,
                           ScriptResult result) {
  HandlerReport report{.event = work->event, .command = command, .result = std::move(result)};
  report.responds = work->is_query() && !work->responded && report.result.succeeded() &&
                    !report.result.output.empty();
  work->responded = work->responded || report.responds;
  const bool last = work->next == work->commands.size();
  // The space must be free before the report, because the report triggers submit_gap().
  if (last && in_user_queue(*work->event)) {
    --user_events_;
    user_bytes_ -= work->event->payload.size();
  }
  if (options_.on_report) options_.on_report(report);
  if (!last) return run_next(work);
  queue_.remove(work);
  --pending_;
  start_due();
}

}  // namespace starling::agent
