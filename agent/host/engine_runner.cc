#include "agent/host/engine_runner.h"

namespace starling::agent {

std::expected<std::unique_ptr<EngineRunner>, std::string> EngineRunner::start(
    const EngineOptions& options, std::vector<std::unique_ptr<io::Transport>> transport,
    const Parts& parts) {
  if (const auto invalid = validate(options)) return std::unexpected(*invalid);
  std::unique_ptr<EngineRunner> runner(new EngineRunner(parts));
  runner->transport_ = std::move(transport);
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  if (!memory)
    return std::unexpected(
        memory.error() +
        "; lower members_max or streams_max, or check ulimit -v and vm.overcommit_memory");
  runner->memory_ = std::move(*memory);
  auto engine = Engine::create(options, runner->memory_.bytes(), EventLoop::now());
  if (!engine) return std::unexpected(engine.error());
  runner->engine_ = std::make_unique<Engine>(std::move(*engine));
  runner->member_.emplace(*runner->engine_, options, parts.members,
                          static_cast<member::Host&>(*runner), parts.member);
  if (!runner->bell_.open())
    return std::unexpected("failed to create the engine's wakeup descriptor");
  parts.loop.watch(runner->bell_.descriptor(), POLLIN,
                   [self = runner.get()](short) { self->drain(); });
  std::vector<io::Transport*> by_shard;
  for (const auto& each : runner->transport_) by_shard.push_back(each.get());
  auto group = io::ShardGroup::start(
      *runner->engine_, by_shard, [bell = &runner->bell_] { bell->ring(); }, parts.threads);
  if (!group) return std::unexpected(group.error());
  runner->threads_ = std::move(*group);
  return runner;
}

EngineRunner::~EngineRunner() {
  loop_.cancel(timer_);
  stop();
}

void EngineRunner::stop() {
  if (threads_) threads_->stop();
  if (bell_.open()) loop_.forget(bell_.descriptor());
}

std::uint64_t EngineRunner::wall_us() {
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(since_1970 / std::chrono::microseconds(1), 0));
}

// The loop runs a due timer after the ready descriptors of the same iteration.
void EngineRunner::request_poll(Instant due) {
  if (due >= timer_due_) return;
  loop_.cancel(timer_);
  timer_due_ = due;
  timer_ = loop_.at(due, [this] {
    const Instant next = member_->run_timers();
    timer_due_ = Instant::max();
    request_poll(next);
  });
}

void EngineRunner::resolve(Lookup lookup) {
  Resolver& resolver = lookup.background ? background_resolver_ : resolver_;
  join_commands_.resolve(std::move(lookup), resolver);
}

void EngineRunner::drain() {
  // The records for one batch still fit in the processor's cache when they are sent.
  constexpr std::size_t events_max = 1024;
  bell_.acknowledge();
  if (member_->drain(events_max) == events_max) bell_.ring();  // more events may be pending
}

}  // namespace starling::agent
