#include "agent/handlers/handlers.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "agent/base/shell.h"
#include "core/base/hash.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Estimates of the memory that the allocator and the containers add.
constexpr std::size_t run_overhead_bytes = 256, tag_overhead_bytes = 112;

bool is_queued_for(const EventScript& script, const HandlerEvent& event) {
  return !script.filter.needs_consumer() && script.filter.matches(event);
}

std::size_t memory_of(const Tags& tags) {
  std::size_t bytes = 0;
  for (const auto& [key, value] : tags) bytes += tag_overhead_bytes + key.size() + value.size();
  return bytes;
}

}  // namespace

EventHandlers::Queue::Queue(EventHandlers& owner, const QueueKey& key)
    : backlog(
          owner.pool_, "handler=" + (key.command.empty() ? "member-*" : go_quote(key.command)),
          [&owner, this] { owner.evict(*this); },
          key.of_queries ? owner.options_.query_bytes_max : SIZE_MAX) {}

EventHandlers::EventHandlers(EventLoop& loop, BacklogPool& pool, Options options)
    : loop_(loop), pool_(pool), options_(std::move(options)), environment_(own_environment()) {
  if (options_.adopt_orphans) start_worker();
}

EventHandlers::~EventHandlers() {
  stop();
}

void EventHandlers::set_scripts(std::vector<EventScript> scripts) {
  scripts_ = std::move(scripts);
}

// ---- queues -------------------------------------------------------------------------------------

EventHandlers::Queue& EventHandlers::queue_for(const std::string& command,
                                               const HandlerEvent& event) {
  const bool only_members = std::ranges::all_of(scripts_, [&](const EventScript& script) {
    return script.command != command || script.filter.kind.starts_with("member-");
  });
  QueueKey key{only_members ? "" : command, event.kind == HandlerEvent::Kind::query};
  // After a reload, a command stays in its queue until it is idle, so that it never runs twice.
  const auto other = queues_.find({only_members ? command : "", key.of_queries});
  if (other != queues_.end() && other->second.commands.contains(command)) key = other->first;
  return queues_.try_emplace(key, *this, key).first->second;
}

std::shared_ptr<EventHandlers::Work> EventHandlers::make_work(HandlerEvent event) const {
  Work work{.event = {}, .self = options_.self(), .since = EventLoop::now()};
  work.bytes = run_overhead_bytes + sizeof event + event.name.size() + event.payload.size() +
               memory_of(work.self.tags);
  for (const MemberInfo& member : event.members)
    work.bytes += sizeof member + member.name.size() + memory_of(member.tags);
  work.event = std::make_shared<const HandlerEvent>(std::move(event));
  return std::make_shared<Work>(std::move(work));
}

void EventHandlers::submit(const HandlerEvent& event) {
  const auto matches = [&](const EventScript& script) { return is_queued_for(script, event); };
  if (*stopped_ || std::ranges::none_of(scripts_, matches)) return;
  offer(event);
  dispatch();
}

// `origin` is set for a gap of refused events.
void EventHandlers::offer(const HandlerEvent& event, std::uint64_t origin) {
  std::shared_ptr<Work> work;
  for (const EventScript& script : scripts_) {
    if (!is_queued_for(script, event)) continue;
    Queue& queue = queue_for(script.command, event);
    if (!queue.backlog.admits(run_overhead_bytes + event.payload.size())) {
      drop(queue, event, script.command, origin != 0 ? origin : ++last_run_);
      continue;
    }
    if (!work) work = make_work(event);
    enqueue(queue, work, script.command, origin);
  }
}

void EventHandlers::enqueue(Queue& queue, std::shared_ptr<Work> work, const std::string& command,
                            std::uint64_t origin) {
  queue.backlog.resize(queue.backlog.bytes() + work->bytes + command.size());
  ++last_run_;
  if (origin == 0) origin = last_run_;
  if (work->event->kind != HandlerEvent::Kind::query) unsettled_.insert(origin);
  queue.waiting.push_back({std::move(work), command, last_run_, 0, origin});
  ++queue.commands[command];
  ++unstarted_;
}

void EventHandlers::release(Queue& queue, const Run& run) {
  queue.backlog.resize(queue.backlog.bytes() - run.work->bytes - run.command.size());
  if (--queue.commands[run.command] == 0) queue.commands.erase(run.command);
}

void EventHandlers::settle(std::uint64_t origin) {
  if (const auto found = unsettled_.find(origin); found != unsettled_.end())
    unsettled_.erase(found);
}

void EventHandlers::drop(Queue& queue, const HandlerEvent& event, const std::string& command,
                         std::uint64_t origin) {
  if (queue.missed_from == 0 || origin < queue.missed_from) {
    settle(std::exchange(queue.missed_from, origin));
    unsettled_.insert(origin);
  }
  if (event.kind == HandlerEvent::Kind::gap)
    return queue.gaps[{command, event.missed_by}].add(event);
  queue.events[command].add(event);
  ++dropped_;
}

void EventHandlers::evict(Queue& queue) {
  for (const Run& run : std::exchange(queue.waiting, {})) {
    settle(run.origin);
    drop(queue, *run.work->event, run.command, run.origin);
    release(queue, run);
    --unstarted_;
  }
  post([this] { dispatch(); });
}

void EventHandlers::report_gaps(Queue& queue) {
  const std::uint64_t origin = std::exchange(queue.missed_from, 0);
  for (auto& [commands, counts] : std::exchange(queue.gaps, {})) {
    counts.take([&](HandlerEvent gap) {
      gap.missed_by = commands.second;
      enqueue(queue, make_work(std::move(gap)), commands.first, origin);
    });
  }
  report_missed(std::exchange(queue.events, {}), origin);
  settle(origin);
}

void EventHandlers::report_missed(std::map<std::string, MissedCounts> by_command,
                                  std::uint64_t origin) {
  for (auto& [command, counts] : by_command) {
    counts.take([&](HandlerEvent gap) {
      gap.missed_by = command;
      offer(gap, origin);
    });
  }
}

// Returns when no earlier run delays this one.
Instant EventHandlers::start_time(const Run& run) const {
  Instant due = Instant::min();
  const auto follow = [&](std::uint64_t number, Instant since) {
    if (number < run.number) due = std::max(due, since + options_.wait_max);
  };
  for (const auto& [key, queue] : queues_) {
    if (!queue.running.empty()) {
      follow(queue.running.begin()->first, queue.running.begin()->second.work->since);
    } else if (!queue.waiting.empty()) {
      follow(queue.waiting.front().number, queue.waiting.front().work->since);
    }
  }
  return due;
}

void EventHandlers::start_first(Queue& queue) {
  Run run = std::move(queue.waiting.front());
  queue.waiting.pop_front();
  settle(run.origin);
  const HandlerEvent& event = *run.work->event;
  const bool is_event = event.kind != HandlerEvent::Kind::query;
  run.id = run.work->id_for(run.command);
  if ((event.past || event.position) && interrupted_.extract(run.id)) {
    release(queue, run);
    --unstarted_;
    return options_.on_progress();
  }
  queue.running.emplace(run.number, run);
  if (is_event) options_.on_progress();
  start(
      run, [this] { --unstarted_; },
      [this, &queue, run, is_event](const ScriptResult&) {
        queue.running.erase(run.number);
        release(queue, run);
        if (is_event) options_.on_progress();
        dispatch();
      });
}

void EventHandlers::dispatch() {
  // A gap can itself be refused, so this repeats until no queue recovers.
  for (bool recovered = true; std::exchange(recovered, false);) {
    for (auto& [key, queue] : queues_) {
      if (!queue.backlog.recovers()) continue;
      report_gaps(queue);
      recovered = true;
    }
  }
  const Instant now = EventLoop::now();
  Instant next = Instant::max();
  for (auto& [key, queue] : queues_) {
    while (!suspended_ && !queue.waiting.empty() &&
           queue.running.size() < (key.of_queries ? options_.concurrent_queries_max : 1)) {
      // The wait for another handler must not make this one miss events.
      if (const Instant due = start_time(queue.waiting.front());
          due > now && !queue.backlog.is_filling()) {
        next = std::min(next, due);
        break;
      }
      start_first(queue);
    }
  }
  std::erase_if(queues_, [](const auto& each) { return each.second.backlog.bytes() == 0; });
  loop_.cancel(std::exchange(timer_, 0));
  if (next != Instant::max()) timer_ = loop_.at(next, [this] { dispatch(); });
}

// ---- restarts -----------------------------------------------------------------------------------

// The id omits the member's tags, which may differ in the next run.
std::uint64_t EventHandlers::Work::id_for(const std::string& command) const {
  std::uint64_t id = hash_bytes(as_bytes(input()), hash_bytes(as_bytes(command), event->place));
  for (const std::string& variable : variables()) {
    // A sequenced event that is read from the journal has no Lamport time.
    if (variable.starts_with("SERF_USER_EVENT=") || variable.starts_with("SERF_EVENT=") ||
        variable.starts_with(event->position ? "STARLING_ID=" : "SERF_USER_LTIME="))
      id = hash_bytes(as_bytes(variable), id);
  }
  return id;
}

std::vector<EventHandlers::Started> EventHandlers::running() const {
  std::vector<Started> all(concurrent_.begin(), concurrent_.end());
  for (const auto& [key, queue] : queues_) {
    for (const auto& [number, run] : queue.running) {
      if (!key.of_queries) all.push_back({run.id, run.command});
    }
  }
  return all;
}

bool EventHandlers::is_starting() const {
  std::size_t waiting = 0;
  for (const auto& [key, queue] : queues_) waiting += queue.waiting.size();
  return unstarted_ > waiting;
}

void EventHandlers::defer(const HandlerEvent& event, const std::string& command) {
  enqueue(queue_for(command, event), make_work(event), command);
}

bool EventHandlers::has_restored(const std::string& command) const {
  const auto found = queues_.find({command});
  if (found == queues_.end()) return false;
  const Queue& queue = found->second;
  if (!queue.running.empty()) return queue.running.begin()->second.work->environment.has_value();
  return !queue.waiting.empty() && queue.waiting.front().work->environment;
}

std::string EventHandlers::save() {
  // The second pass reports the gaps that a full queue has refused in the first.
  for (int pass = 0; pass < 2; ++pass) {
    for (auto& [key, queue] : queues_) report_gaps(queue);
  }
  std::map<std::uint64_t, const Run*> runs;
  for (const auto& [key, queue] : queues_) {
    for (const Run& run : queue.waiting) {
      if (!key.of_queries) runs.emplace(run.number, &run);
    }
  }
  std::string content;
  for (const auto& [number, run] : runs) {
    const HandlerEvent& event = *run->work->event;
    std::string environment;
    for (const std::string& variable : run->work->variables()) (environment += variable) += '\0';
    append_fields(SavedRun{run->command, event.kind, event.missed_kind, event.missed, event.name,
                           environment, run->work->input()},
                  content);
  }
  return content;
}

std::size_t EventHandlers::restore(const SavedRuns& saved) {
  std::size_t unknown = 0;
  std::map<std::string, MissedCounts> missed;
  saved.runs.for_each([&](const SavedRun& run) {
    const std::string command(run.command);
    if (std::ranges::count(scripts_, command, &EventScript::command) == 0) {
      ++unknown;
      return missed[command].add(
          {.kind = run.kind, .missed = run.missed, .missed_kind = run.missed_kind});
    }
    const std::shared_ptr<Work> work = make_work({.kind = run.kind,
                                                  .name = std::string(run.name),
                                                  .payload = std::string(run.input),
                                                  .missed = run.missed,
                                                  .missed_kind = run.missed_kind,
                                                  .past = true});
    work->environment = split(run.environment, '\0');
    std::erase(*work->environment, "");
    work->bytes += run.environment.size();
    enqueue(queue_for(command, *work->event), work, command);
  });
  report_missed(std::move(missed), 0);
  post([this] { dispatch(); });
  return unknown;
}

// ---- the worker ---------------------------------------------------------------------------------

void EventHandlers::run_concurrently(std::shared_ptr<const HandlerEvent> event, std::string command,
                                     std::function<void(const ScriptResult&)> on_end) {
  if (*stopped_) return;
  const Run run{std::make_shared<Work>(Work{std::move(event), options_.self()}),
                std::move(command)};
  const HandlerEvent& of_run = *run.work->event;
  const bool sequenced = !of_run.is_unsequenced();
  if (!of_run.position || of_run.is_optimistic() ||
      (!sequenced && of_run.kind != HandlerEvent::Kind::user))
    return start(
        run, [] {}, std::move(on_end));
  const std::uint64_t id = run.work->id_for(run.command);
  if (interrupted_.extract(id)) {
    if (!sequenced)
      return post([on_end] { on_end({.end = ScriptResult::End::exited, .output = {}}); });
    std::map<std::string, MissedCounts> missed;
    missed[run.command].add(of_run);
    report_missed(std::move(missed), 0);
    return post([this, on_end] {
      dispatch();
      on_end({.end = ScriptResult::End::not_started, .status = ECANCELED, .output = {}});
    });
  }
  // The complement stands for the first attempt.
  const bool repeats = sequenced && !interrupted_.contains(~id);
  const auto entry = concurrent_.insert(
      concurrent_.end(), repeats ? Started{~id, "", true} : Started{id, run.command, sequenced});
  options_.on_progress();
  start(
      run, [] {},
      [this, entry, on_end](const ScriptResult& result) {
        concurrent_.erase(entry);
        options_.on_progress();
        on_end(result);
      });
}

void EventHandlers::start(const Run& run, std::function<void()> on_start,
                          std::function<void(const ScriptResult&)> on_end) {
  ScriptRunner::Callbacks callbacks;
  callbacks.on_slow = [this, command = run.command] {
    post([this, command] { options_.on_slow(command); });
  };
  callbacks.on_start = [this, on_start] { post(on_start); };
  callbacks.on_end = [this, run, on_end](const ScriptResult& result) {
    post([this, run, on_end, result] {
      const bool responds = run.work->event->kind == HandlerEvent::Kind::query &&
                            result.succeeded() && !result.output.empty() &&
                            !std::exchange(run.work->responded, true);
      options_.on_report({run.work->event, run.command, result, responds});
      on_end(result);
    });
  };
  if (!start_worker()) {
    callbacks.on_start();
    return callbacks.on_end(
        {.end = ScriptResult::End::not_started, .status = EAGAIN, .output = {}});
  }
  // The worker reads only the fields of the Work that never change.
  worker_loop_.post([this, run, callbacks] {
    std::vector<std::string> environment = environment_;
    std::ranges::move(run.work->variables(), std::back_inserter(environment));
    runner_->run({.command = run.command, .environment = environment, .input = run.work->input()},
                 callbacks);
  });
}

// Any thread may call this.
void EventHandlers::post(std::function<void()> callback) {
  loop_.post([stopped = stopped_, callback = std::move(callback)] {
    if (!*stopped) callback();
  });
}

bool EventHandlers::start_worker() {
  if (worker_.running()) return true;
  if (!worker_loop_.open()) return false;
  auto started = io::Thread::start([this] { run_worker(); });
  if (!started) return false;
  worker_ = std::move(*started);
  return true;
}

void EventHandlers::stop() {
  *stopped_ = true;
  loop_.cancel(std::exchange(timer_, 0));
  if (!worker_.running()) return;
  worker_loop_.post([this] { worker_loop_.stop(); });
  worker_.join();
}

void EventHandlers::run_worker() {
  // The control thread handles signals.
  sigset_t all;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
  runner_ = std::make_unique<ScriptRunner>(worker_loop_, options_.limits);
  if (options_.adopt_orphans) runner_->adopt_orphans();
  worker_loop_.run();
  runner_.reset();
}

}  // namespace starling::agent
