#include "agent/handlers/handlers.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "agent/base/shell.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Estimates of the memory that the allocator and the containers add.
constexpr std::size_t run_overhead_bytes = 256, tag_overhead_bytes = 112;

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
  std::erase_if(scripts_, [](const EventScript& script) { return script.filter.needs_consumer(); });
}

// ---- queues -------------------------------------------------------------------------------------

EventHandlers::Queue& EventHandlers::queue_for(const std::string& command,
                                               const HandlerEvent& event) {
  const bool only_members = std::ranges::all_of(scripts_, [&](const EventScript& script) {
    return script.command != command || script.filter.kind.starts_with("member-");
  });
  const QueueKey key{only_members ? "" : command, event.kind == HandlerEvent::Kind::query};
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
  const auto matches = [&](const EventScript& script) { return script.filter.matches(event); };
  if (*stopped_ || std::ranges::none_of(scripts_, matches)) return;
  offer(event);
  dispatch();
}

void EventHandlers::offer(const HandlerEvent& event) {
  std::shared_ptr<Work> work;
  for (const EventScript& script : scripts_) {
    if (!script.filter.matches(event)) continue;
    Queue& queue = queue_for(script.command, event);
    if (!queue.backlog.admits(run_overhead_bytes + event.payload.size())) {
      drop(queue, event);
      continue;
    }
    if (!work) work = make_work(event);
    enqueue(queue, work, script.command);
  }
}

void EventHandlers::enqueue(Queue& queue, std::shared_ptr<Work> work, const std::string& command) {
  queue.backlog.resize(queue.backlog.bytes() + work->bytes + command.size());
  queue.waiting.push_back({std::move(work), command, ++last_run_});
  ++unstarted_;
}

void EventHandlers::drop(Queue& queue, const HandlerEvent& event) {
  if (event.kind == HandlerEvent::Kind::gap) return queue.gaps.add(event);
  queue.events.add(event);
  ++dropped_;
}

void EventHandlers::evict(Queue& queue) {
  for (const Run& run : std::exchange(queue.waiting, {})) {
    drop(queue, *run.work->event);
    queue.backlog.resize(queue.backlog.bytes() - run.work->bytes - run.command.size());
    --unstarted_;
  }
  post([this] { dispatch(); });
}

void EventHandlers::report_gaps(const QueueKey& key, Queue& queue) {
  queue.gaps.take(
      [&](HandlerEvent gap) { enqueue(queue, make_work(std::move(gap)), key.command); });
  queue.events.take([&](HandlerEvent gap) {
    gap.missed_by = key.command;
    offer(gap);
  });
}

// Returns when no earlier run delays this one.
Instant EventHandlers::start_time(const Run& run) const {
  Instant due = Instant::min();
  const auto follow = [&](std::uint64_t number, Instant since) {
    if (number < run.number) due = std::max(due, since + options_.wait_max);
  };
  for (const auto& [key, queue] : queues_) {
    if (!queue.running.empty()) {
      follow(queue.running.begin()->first, queue.running.begin()->second);
    } else if (!queue.waiting.empty()) {
      follow(queue.waiting.front().number, queue.waiting.front().work->since);
    }
  }
  return due;
}

void EventHandlers::start_first(Queue& queue) {
  const Run run = std::move(queue.waiting.front());
  queue.waiting.pop_front();
  queue.running.emplace(run.number, run.work->since);
  start(
      run, [this] { --unstarted_; },
      [this, &queue, run](const ScriptResult&) {
        queue.running.erase(run.number);
        queue.backlog.resize(queue.backlog.bytes() - run.work->bytes - run.command.size());
        dispatch();
      });
}

void EventHandlers::dispatch() {
  // A gap can itself be refused, so this repeats until no queue recovers.
  for (bool recovered = true; std::exchange(recovered, false);) {
    for (auto& [key, queue] : queues_) {
      if (!queue.backlog.recovers()) continue;
      report_gaps(key, queue);
      recovered = true;
    }
  }
  const Instant now = EventLoop::now();
  Instant next = Instant::max();
  for (auto& [key, queue] : queues_) {
    while (!queue.waiting.empty() &&
           queue.running.size() < (key.of_queries ? options_.concurrent_queries_max : 1)) {
      if (const Instant due = start_time(queue.waiting.front()); due > now) {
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

// ---- the worker ---------------------------------------------------------------------------------

void EventHandlers::run_concurrently(std::shared_ptr<const HandlerEvent> event, std::string command,
                                     std::function<void(const ScriptResult&)> on_end) {
  if (*stopped_) return;
  const Run run{std::make_shared<Work>(Work{std::move(event), options_.self()}),
                std::move(command)};
  start(
      run, [] {}, std::move(on_end));
}

void EventHandlers::start(const Run& run, std::function<void()> on_input_done,
                          std::function<void(const ScriptResult&)> on_end) {
  ScriptRunner::Callbacks callbacks;
  callbacks.on_slow = [this, command = run.command] {
    post([this, command] { options_.on_slow(command); });
  };
  callbacks.on_input_done = [this, on_input_done] { post(on_input_done); };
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
    callbacks.on_input_done();
    return callbacks.on_end(
        {.end = ScriptResult::End::not_started, .status = EAGAIN, .output = {}});
  }
  // The worker reads only the fields of the Work that never change.
  worker_loop_.post([this, run, callbacks] {
    const HandlerEvent& event = *run.work->event;
    std::vector<std::string> environment = environment_;
    std::ranges::move(handler_environment(event, run.work->self), std::back_inserter(environment));
    runner_->run(
        {.command = run.command, .environment = environment, .input = handler_input(event)},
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
  // The control thread handles signals. Blocking SIGPIPE also keeps the process alive when a script
  // does not read its input.
  sigset_t all;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
  runner_ = std::make_unique<ScriptRunner>(worker_loop_, options_.limits);
  if (options_.adopt_orphans) runner_->adopt_orphans();
  worker_loop_.run();
  runner_.reset();
}

}  // namespace starling::agent
