#include "node/member/commands/command_queue.h"

namespace starling::member {

namespace {

// A field supplied by a client can be larger than the command ring, so it is truncated to this
// length. The truncated field still exceeds every engine limit, so the engine rejects the command
// with Serf's error message.
constexpr std::size_t field_bytes_max = 64 << 10;
// No event reports that best-effort commands have left the ring.
constexpr Duration full_ring_retry_interval = std::chrono::milliseconds(10);

void truncate_fields(commands::Any& command) {
  const auto cut = [](auto& field) {
    if (field.size() > field_bytes_max) field = {field.data(), field_bytes_max};
  };
  std::visit(
      [&cut](auto& kind) {
        // The engine would accept a truncated payload of these commands.
        if constexpr (!requires { kind.borrowed_payload; }) for_each_view(kind, cut);
      },
      command);
}

}  // namespace

CommandQueue::CommandQueue(CommandWriter& writer, std::size_t ring_bytes, Host& host,
                           Timers& timers)
    : writer_(writer),
      record_bytes_max_(ring_bytes / 2 - RingRecord::header_bytes),
      host_(host),
      timers_(timers),
      user_events_(writer, ring_bytes) {}

CommandQueue::~CommandQueue() {
  timers_.cancel(flush_timer_);
  timers_.cancel(resume_timer_);
}

std::uint64_t CommandQueue::send(commands::Any command, OnDone on_done, OnReport on_report) {
  truncate_fields(command);
  return enqueue(command, {.on_done = std::move(on_done), .on_report = std::move(on_report)});
}

void CommandQueue::send_best_effort(const commands::Any& command) {
  if (!writer_.send({.request_id = 0, .what = command})) ++best_effort_dropped_;
  if (flush_timer_ == 0) flush_timer_ = timers_.after(Duration::zero(), [this] { flush(); });
}

void CommandQueue::request_stats(OnStats on_stats) {
  enqueue(commands::Stats{}, {.on_stats = std::move(on_stats)});
}

std::uint64_t CommandQueue::enqueue(const commands::Any& command, Callbacks callbacks) {
  const std::uint64_t request_id = ++last_request_id_;
  pending_.emplace(request_id, std::move(callbacks));
  std::vector<std::byte> record = record_of({request_id, command});
  if (record.size() > record_bytes_max_) {
    oversized_.push_back(request_id);
  } else if (std::holds_alternative<commands::UserEvent>(command)) {
    user_events_.submit_record(std::move(record));
    flush();
  } else {
    waiting_.push_back(std::move(record));
  }
  send_waiting();
  return request_id;
}

void CommandQueue::flush() {
  if (!user_events_.take_written() && flush_timer_ == 0) return;
  timers_.cancel(std::exchange(flush_timer_, 0));
  host_.wake_shard();
}

void CommandQueue::send_waiting() {
  if (!waiting_.empty()) {
    while (!waiting_.empty() && writer_.send_record(waiting_.front())) waiting_.pop_front();
    host_.wake_shard();
  }
  if (resume_timer_ != 0 || (waiting_.empty() && oversized_.empty())) return;
  resume_timer_ = timers_.after(full_ring_retry_interval, [this] {
    resume_timer_ = 0;
    resume();
  });
}

bool CommandQueue::complete(const events::Done& done, const starling::Stats* stats) {
  const auto entry = pending_.extract(done.request_id);
  if (entry.empty()) return false;
  if (entry.mapped().on_done) entry.mapped().on_done(done);
  if (entry.mapped().on_stats) entry.mapped().on_stats(stats);
  return true;
}

bool CommandQueue::take(const Event& event) {
  if (const auto* done = event.as<events::Done>()) {
    return user_events_.complete(*done) || complete(*done, nullptr);
  }
  if (const auto* stats = event.as<events::Stats>()) {
    return complete({.request_id = stats->request_id}, &stats->stats);
  }
  const auto* const report = event.as<events::DeliveryReport>();
  if (report == nullptr) return false;
  const auto at = pending_.find(report->request_id);
  if (at == pending_.end()) return false;
  if (at->second.on_report) at->second.on_report(*report);
  return true;
}

void CommandQueue::resume() {
  for (const std::uint64_t request_id : std::exchange(oversized_, {})) {
    complete({.request_id = request_id,
              .result = CommandResult::too_large,
              .number = record_bytes_max_,
              .text = "request exceeds the command buffer"},
             nullptr);
  }
  send_waiting();
  user_events_.resume();
  flush();
}

}  // namespace starling::member
