#include "agent/host/snapshot/writer.h"

#include <algorithm>
#include <utility>

#include "agent/base/event_loop.h"

namespace starling::agent {

SnapshotWriter::SnapshotWriter(SnapshotFile file, OnReport on_report)
    : file_(std::move(file)), on_report_(std::move(on_report)), bytes_(file_.bytes()) {
  start_thread();
}

void SnapshotWriter::start_thread() {
  if (thread_.running()) return;
  if (auto started = io::Thread::start([this] { run(); })) thread_ = std::move(*started);
}

void SnapshotWriter::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  // If no thread ever started, run() drains the queue here; otherwise the queue is already empty.
  thread_.join();
  run();
}

bool SnapshotWriter::append(std::string lines, bool sync) {
  {
    const std::lock_guard lock(mutex_);
    if (waiting_bytes_ + lines.size() > waiting_bytes_max) return false;
  }
  put({sync ? Operation::Kind::append_and_sync : Operation::Kind::append, std::move(lines)});
  return true;
}

void SnapshotWriter::put(Operation operation) {
  {
    const std::lock_guard lock(mutex_);
    waiting_bytes_ += operation.lines.size();
    waiting_.push_back(std::move(operation));
  }
  start_thread();
  changed_.notify_one();
}

void SnapshotWriter::run() {
  for (;;) {
    Operation operation;
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return stopping_ || !waiting_.empty(); });
      if (waiting_.empty()) return;
      operation = std::move(waiting_.front());
      waiting_.pop_front();
      waiting_bytes_ -= operation.lines.size();
    }
    execute_timed(operation);
    bytes_.store(file_.bytes(), std::memory_order_relaxed);
  }
}

SnapshotWriter::Timings SnapshotWriter::timings() const {
  const std::lock_guard lock(mutex_);
  return timings_;
}

void SnapshotWriter::execute_timed(const Operation& operation) {
  const Instant start = EventLoop::now();
  const bool was_compacting = file_.compacting();
  carry_out(operation);
  const Instant end = EventLoop::now();
  if (!was_compacting && file_.compacting()) compaction_begun_ = start;
  const std::lock_guard lock(mutex_);
  if (operation.kind == Operation::Kind::append ||
      operation.kind == Operation::Kind::append_and_sync) {
    timings_.lines += static_cast<std::uint64_t>(std::ranges::count(operation.lines, '\n'));
    timings_.appending += end - start;
  }
  if (was_compacting && !file_.compacting()) {
    ++timings_.compactions;
    timings_.compacting += end - compaction_begun_;
  }
}

void SnapshotWriter::carry_out(const Operation& operation) {
  using Kind = SnapshotReport::Kind;
  const bool was_compacting = file_.compacting();
  SnapshotFile::Result result;
  switch (operation.kind) {
    case Operation::Kind::append:
    case Operation::Kind::append_and_sync:
      result = file_.append(operation.lines);
      if (result && operation.kind == Operation::Kind::append_and_sync) result = file_.sync();
      if (!result) report(Kind::failed, result.error());
      if (was_compacting && !file_.compacting()) {
        report(Kind::not_written, file_.compaction_error());
      }
      return;
    case Operation::Kind::begin:
      result = file_.begin_compaction();
      break;
    case Operation::Kind::part:
      if (!was_compacting) return;  // the failure was already reported
      result = file_.append_compacted(operation.lines);
      break;
    case Operation::Kind::finish:
      if (!was_compacting) return;
      result = file_.finish_compaction();
      if (result) return report(Kind::compacted);
      break;
    case Operation::Kind::abandon:
      return file_.abandon_compaction();
  }
  report(result ? Kind::part_taken : Kind::not_written, result ? std::string() : result.error());
}

}  // namespace starling::agent
