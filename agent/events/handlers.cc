#include "agent/events/handlers.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "agent/events/shell.h"

namespace starling::agent {

EventHandlers::EventHandlers(Options options) : options_(std::move(options)) {
  environment_ = own_environment();
  if (options_.adopt_orphans) start_worker();
}

EventHandlers::~EventHandlers() {
  stop();
}

void EventHandlers::set_scripts(std::vector<EventScript> scripts) {
  scripts_ = std::move(scripts);
}

bool EventHandlers::start_worker() {
  if (worker_.running()) return true;
  if (!loop_.open()) return false;
  auto started = io::Thread::start([this] { run(); });
  if (!started) return false;
  worker_ = std::move(*started);
  return true;
}

bool EventHandlers::submit(HandlerEvent event, const HandlerSelf& self) {
  const auto work = std::make_shared<Work>();
  for (const EventScript& script : scripts_) {
    if (script.filter.matches(event)) work->commands.push_back(script.command);
  }
  if (work->commands.empty()) return true;
  if (stopped_ || pending() >= options_.events_max || !start_worker()) {
    ++dropped_;
    return false;
  }
  work->environment = environment_;
  for (std::string& entry : handler_environment(event, self)) {
    work->environment.push_back(std::move(entry));
  }
  work->event = std::make_shared<const HandlerEvent>(std::move(event));
  ++pending_;
  ++unstarted_;
  loop_.post([this, work] { take(work); });
  return true;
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
  if (options_.on_report) options_.on_report(report);
  if (work->next < work->commands.size()) return run_next(work);
  queue_.remove(work);
  --pending_;
  start_due();
}

}  // namespace starling::agent
