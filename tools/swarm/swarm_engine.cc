#include "tools/swarm/swarm_engine.h"

#include "tools/swarm/engine_plan.h"

namespace starling::agent::swarm {
namespace {

// The request id of a command identifies its kind when the result arrives.
enum class RequestKind : std::uint64_t { none, join, host, abandon, leave, set_meta, stats };
constexpr std::uint64_t to_number(RequestKind kind) {
  return static_cast<std::uint64_t>(kind);
}

// An engine supports 64 pending broadcasts. Keep some free for its own leave.
constexpr unsigned broadcasts_max = 32;
// The number of commands that a shard processes per poll.
constexpr std::uint32_t hosts_per_poll = 64;
constexpr std::size_t events_per_poll = 8'192;
// With the name, the event has about 100 bytes.
constexpr std::string_view event_payload =
    "................................................................................";

struct ToShard final : io::StreamTransport::Sink {
  ToShard(Shard& to, Instant at) : shard(&to), now(at) {}
  void on_event(const StreamEvent& event) override { shard->on_stream(now, event); }
  Shard* shard;
  Instant now;
};

}  // namespace

std::expected<std::unique_ptr<SwarmEngine>, std::string> SwarmEngine::create(
    const EngineOptions& options, std::unique_ptr<io::Transport> transport,
    const Population& population, std::uint32_t index, Instant start) {
  std::unique_ptr<SwarmEngine> made(new SwarmEngine(population, index));
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  if (!memory) return std::unexpected(memory.error());
  made->memory_ = std::move(*memory);
  made->transport_ = std::move(transport);
  auto engine = Engine::create(options, made->memory_.bytes(), start);
  if (!engine) return std::unexpected(engine.error());
  made->engine_ = std::make_unique<Engine>(std::move(*engine));
  made->next_to_host_ = population.first_of(index) + 1;
  made->stats_due_ = start;
  return made;
}

void SwarmEngine::submit(SwarmCommand command) {
  const std::lock_guard lock(mutex_);
  submitted_.push_back(std::move(command));
}

Snapshot SwarmEngine::snapshot() const {
  const std::lock_guard lock(mutex_);
  return published_;
}

SwarmEngine::PollStatus SwarmEngine::poll(Instant now) {
  if (engine_ == nullptr) return {.next_due = Instant::max()};
  process_commands(now);
  if (engine_ == nullptr) return {.next_due = Instant::max()};
  const bool populating = populate();
  if (stats_due_ <= now) {
    const Command ask{to_number(RequestKind::stats), commands::Stats{}};
    if (engine_->commands().send(ask)) stats_due_ = now + snapshot_interval(population_->members());
  }

  io::DatagramTransport& datagrams = transport_->datagrams();
  Shard& shard = engine_->shard();
  held_ += datagrams.receive(std::span(rx_).subspan(held_));
  lent_ += datagrams.borrow(std::span(tx_).subspan(lent_));
  ToShard sink(shard, now);
  const std::size_t delivered = transport_->streams().deliver(sink);
  const PollResult result =
      shard.poll(now, std::span(rx_).first(held_), std::span(tx_).first(lent_));
  const std::span<const StreamOp> ops = shard.take_stream_ops();
  if (!ops.empty()) transport_->streams().submit(ops);
  if (result.tx_count > 0) datagrams.send(std::span(tx_).first(result.tx_count));
  if (result.rx_consumed > 0) datagrams.release(std::span(rx_).first(result.rx_consumed));
  drain_events();

  const bool more = held_ == rx_.size() && result.rx_consumed > 0;
  std::shift_left(tx_.begin(), tx_.begin() + static_cast<std::ptrdiff_t>(lent_),
                  static_cast<std::ptrdiff_t>(result.tx_count));
  lent_ -= result.tx_count;
  std::shift_left(rx_.begin(), rx_.begin() + static_cast<std::ptrdiff_t>(held_),
                  static_cast<std::ptrdiff_t>(result.rx_consumed));
  held_ -= result.rx_consumed;
  return {.busy = populating || more || delivered + ops.size() > 0 || result.next_due <= now,
          .next_due = result.next_due};
}

void SwarmEngine::process_commands(Instant now) {
  {
    const std::lock_guard lock(mutex_);
    for (SwarmCommand& command : submitted_) waiting_.push_back(std::move(command));
    submitted_.clear();
  }
  while (!waiting_.empty() && execute(now, waiting_.front())) {
    if (engine_ == nullptr) return waiting_.clear();
    waiting_.pop_front();
  }
}

// Returns false if the command must be retried later. Subsequent commands wait behind it.
bool SwarmEngine::execute(Instant now, SwarmCommand& command) {
  if (command.kind == SwarmCommand::Kind::track) {
    event_tally_.set_tracker(std::move(command.tracker));
    return true;
  }
  if (command.kind == SwarmCommand::Kind::end) {
    end(now);
    return true;
  }
  const MemberName name(command.member);
  commands::Any engine_command;
  commands::Host host;
  RequestKind kind = RequestKind::none;
  bool applies = false;
  bool broadcast = false;
  switch (command.kind) {
    case SwarmCommand::Kind::join:
      engine_command = commands::Join{.at = command.to};
      kind = RequestKind::join;
      break;
    case SwarmCommand::Kind::host:
      host = {.advertise = engine_endpoint(index_),
              .name = name.text(),
              .meta = as_bytes(command.meta)};
      engine_command = host;
      kind = RequestKind::host;
      break;
    case SwarmCommand::Kind::abandon:
      engine_command = commands::Abandon{.name = name.text()};
      kind = RequestKind::abandon;
      applies = true;
      break;
    case SwarmCommand::Kind::leave:
      engine_command = commands::Unhost{.name = name.text()};
      kind = RequestKind::leave;
      applies = broadcast = true;
      break;
    case SwarmCommand::Kind::set_meta:
      engine_command = commands::SetMeta{.name = name.text(), .meta = as_bytes(command.meta)};
      kind = RequestKind::set_meta;
      applies = broadcast = true;
      break;
    case SwarmCommand::Kind::event:
      engine_command = commands::UserEvent{
          .name = name.text(), .payload = as_bytes(event_payload), .gossip = command.gossip};
      applies = true;
      break;
    case SwarmCommand::Kind::track:
    case SwarmCommand::Kind::end:
      return true;
  }
  if (broadcast && pending_broadcasts_ == broadcasts_max) return false;
  if (!engine_->commands().send({to_number(kind), engine_command})) return false;
  if (broadcast) ++pending_broadcasts_;
  // The shard processes the command in this same poll.
  if (applies && event_tally_.tracker() != nullptr)
    event_tally_.tracker()->applied(command.member, now);
  return true;
}

bool SwarmEngine::populate() {
  const std::uint32_t end = population_->first_of(index_ + 1);
  for (std::uint32_t sent = 0; next_to_host_ < end && sent < hosts_per_poll; ++sent) {
    const MemberName name(next_to_host_);
    const commands::Host host{
        .advertise = engine_endpoint(index_), .name = name.text(), .meta = as_bytes(no_tags)};
    if (!engine_->commands().send({to_number(RequestKind::host), host})) break;
    ++next_to_host_;
  }
  return next_to_host_ < end;
}

void SwarmEngine::drain_events() {
  engine_->events().drain(events_per_poll, [&](const Event& event) {
    if (const auto* done = event.as<events::Done>()) {
      on_done(*done);
    } else if (const auto* stats = event.as<events::Stats>()) {
      publish(event.at, stats->stats);
    } else {
      event_tally_.on_event(event);
    }
  });
}

void SwarmEngine::on_done(const events::Done& event) {
  const auto kind = static_cast<RequestKind>(event.request_id);
  const bool succeeded = event.result == CommandResult::ok;
  if (kind == RequestKind::leave || kind == RequestKind::set_meta) --pending_broadcasts_;
  if (kind == RequestKind::join) ++(succeeded ? draft_.joins_done : draft_.joins_failed);
  // A broadcast timeout does not count as a rejected command.
  if (succeeded || event.result == CommandResult::broadcast_timeout) return;
  if (kind != RequestKind::join) ++draft_.commands_rejected;
  draft_.last_error = std::string(to_text(event.result));
  if (!event.text.empty()) draft_.last_error += ": " + std::string(event.text);
}

void SwarmEngine::publish(Instant at, const Stats& stats) {
  draft_.at = at;
  draft_.stats = stats;
  draft_.event_counts = event_tally_.event_counts();
  const std::uint32_t share = population_->first_of(index_ + 1) - population_->first_of(index_);
  draft_.populated = draft_.populated || stats.hosted == share;
  const std::lock_guard lock(mutex_);
  published_ = draft_;
}

void SwarmEngine::end(Instant now) {
  if (event_tally_.tracker() != nullptr) {
    for (std::uint32_t member = population_->first_of(index_);
         member < population_->first_of(index_ + 1); ++member) {
      event_tally_.tracker()->applied(member, now);
    }
  }
  engine_.reset();
  transport_.reset();
  memory_ = io::MappedMemory();
  draft_.ended = true;
  const std::lock_guard lock(mutex_);
  published_ = draft_;
  published_.at = now;
}

}  // namespace starling::agent::swarm
