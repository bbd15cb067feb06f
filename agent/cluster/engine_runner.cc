#include "agent/cluster/engine_runner.h"

namespace starling::agent {

namespace {

// A field supplied by a client can be larger than the command ring, so it is truncated to this
// length. The truncated field still exceeds every engine limit, so the engine rejects the command
// with Serf's error message.
constexpr std::size_t field_bytes_max = 64 << 10;

void truncate_fields(commands::Any& command) {
  const auto cut = [](auto& field) {
    if (field.size() > field_bytes_max) field = {field.data(), field_bytes_max};
  };
  std::visit([&cut](auto& kind) { for_each_view(kind, cut); }, command);
}

}  // namespace

std::expected<std::unique_ptr<EngineRunner>, std::string> EngineRunner::start(
    const EngineOptions& options, std::vector<std::unique_ptr<io::Transport>> transport,
    EventLoop& loop, OnEvent on_event, const io::ShardGroup::Options& threads) {
  if (const auto invalid = validate(options)) return std::unexpected(*invalid);
  std::unique_ptr<EngineRunner> runner(new EngineRunner(loop, std::move(on_event)));
  runner->transport_ = std::move(transport);
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  if (!memory) return std::unexpected(memory.error());
  runner->memory_ = std::move(*memory);
  auto engine = Engine::create(options, runner->memory_.bytes(), EventLoop::now());
  if (!engine) return std::unexpected(engine.error());
  runner->engine_ = std::make_unique<Engine>(std::move(*engine));
  runner->user_events_.emplace(runner->engine_->commands());
  if (!runner->bell_.open())
    return std::unexpected("failed to create the engine's wakeup descriptor");
  loop.watch(runner->bell_.descriptor(), POLLIN, [self = runner.get()](short) { self->drain(); });
  std::vector<io::Transport*> by_shard;
  for (const auto& each : runner->transport_) by_shard.push_back(each.get());
  auto group = io::ShardGroup::start(
      *runner->engine_, by_shard, [bell = &runner->bell_] { bell->ring(); }, threads);
  if (!group) return std::unexpected(group.error());
  runner->threads_ = std::move(*group);
  return runner;
}

EngineRunner::~EngineRunner() {
  loop_.cancel(flush_timer_);
  stop();
}

bool EngineRunner::finish_events(Duration limit) {
  const auto result = std::make_shared<std::optional<CommandResult>>();
  send(commands::FinishEvents{}, [result](const events::Done& done) { *result = done.result; });
  for (const Instant until = EventLoop::now() + limit; !*result && EventLoop::now() < until;) {
    loop_.run_once(std::chrono::milliseconds(10));
  }
  return *result == CommandResult::ok;
}

void EngineRunner::stop() {
  if (threads_) threads_->stop();
  if (bell_.open()) loop_.forget(bell_.descriptor());
}

std::uint64_t EngineRunner::send(commands::Any command, OnDone on_done, OnReport on_report) {
  truncate_fields(command);
  const std::uint64_t request_id = ++last_request_id_;
  waiting_for_done_.emplace(request_id, std::move(on_done));
  if (on_report) waiting_for_reports_.emplace(request_id, std::move(on_report));
  enqueue({request_id, command});
  return request_id;
}

void EngineRunner::send_best_effort(const commands::Any& command) {
  if (!engine_->commands().send({.request_id = 0, .what = command})) ++best_effort_dropped_;
  if (flush_timer_ == 0) flush_timer_ = loop_.after(Duration::zero(), [this] { flush(); });
}

void EngineRunner::request_stats(OnStats on_stats) {
  const std::uint64_t request_id = ++last_request_id_;
  waiting_for_stats_.emplace(request_id, std::move(on_stats));
  enqueue({request_id, commands::Stats{}});
}

void EngineRunner::enqueue(const Command& command) {
  if (std::holds_alternative<commands::UserEvent>(command.what)) {
    user_events_->submit_record(record_of(command));
    return flush();
  }
  waiting_.push_back(record_of(command));
  send_waiting();
}

void EngineRunner::flush() {
  if (!user_events_->take_written() && flush_timer_ == 0) return;
  loop_.cancel(std::exchange(flush_timer_, 0));
  transport_.front()->wake();
}

void EngineRunner::pause_logs(bool paused) {
  engine_->events().pause_logs(paused);
  if (!paused) bell_.ring();
}

void EngineRunner::send_waiting() {
  bool sent = false;
  while (!waiting_.empty() && engine_->commands().send_record(waiting_.front())) {
    waiting_.pop_front();
    sent = true;
  }
  if (sent || !waiting_.empty()) transport_.front()->wake();
}

void EngineRunner::answer(const events::Done& done) {
  if (user_events_->complete(done)) return;
  waiting_for_reports_.erase(done.request_id);
  if (const auto at = waiting_for_done_.find(done.request_id); at != waiting_for_done_.end()) {
    const OnDone on_done = std::move(at->second);
    waiting_for_done_.erase(at);
    return on_done(done);
  }
  complete_stats(done.request_id, nullptr);
}

void EngineRunner::complete_stats(std::uint64_t request_id, const starling::Stats* stats) {
  const auto at = waiting_for_stats_.find(request_id);
  if (at == waiting_for_stats_.end()) return;
  const OnStats on_stats = std::move(at->second);
  waiting_for_stats_.erase(at);
  on_stats(stats);
}

void EngineRunner::drain() {
  // The records for one batch still fit in the processor's cache when they are sent.
  constexpr std::size_t events_max = 1024;
  bell_.acknowledge();
  const std::size_t drained = engine_->events().drain(events_max, [&](const Event& event) {
    if (const auto* done = event.as<events::Done>()) return answer(*done);
    if (const auto* stats = event.as<events::Stats>()) {
      return complete_stats(stats->request_id, &stats->stats);
    }
    if (const auto* delivery_report = event.as<events::DeliveryReport>()) {
      const auto at = waiting_for_reports_.find(delivery_report->request_id);
      if (at != waiting_for_reports_.end()) at->second(*delivery_report);
      return;
    }
    on_event_(event);
  });
  if (drained == events_max) bell_.ring();  // more events may be pending
  send_waiting();
  user_events_->resume();
  flush();
}

}  // namespace starling::agent
