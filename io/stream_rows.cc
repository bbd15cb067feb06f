#include "io/stream_rows.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "wire/base/check.h"

namespace starling::io {

namespace {

// The table has streams_max rows for each of four kinds of stream: outbound, accepted, detached and
// gone. It has long_lived_max more rows for long-lived streams.
constexpr std::size_t kinds_of_rows = 4;
// Sizes the task queue. Before the transport empties the queue, each row adds at most one `read`,
// one `end_output` and one `close_socket` task. An operation from the shard adds only a few more.
constexpr std::size_t tasks_per_row = 3;
// The shard issues no operation when it finds a request incomplete.
constexpr Duration recheck_interval = std::chrono::milliseconds(10);

bool known_to_shard(StreamRows::Phase phase) {
  using enum StreamRows::Phase;
  return phase == connecting || phase == open;
}

}  // namespace

StreamRows::StreamRows(const Limits& limits)
    : limits_(limits),
      streams_(kinds_of_rows * limits.streams_max + limits.long_lived_max),
      ids_(streams_.size()),
      in_due_(streams_.size()) {
  due_.reserve(streams_.size());
  delivering_.reserve(streams_.size());
  refused_.reserve(streams_.size());
  tasks_.reserve(tasks_per_row * streams_.size());
}

void StreamRows::submit(const StreamOp& op, Instant now) {
  if (op.kind == StreamOp::Kind::connect) return dial(op);
  const std::optional<std::size_t> row = ids_.find(op.stream);
  if (!row) {
    // The stream has already ended, or its connect was rejected. In the second case, a close
    // cancels the pending `failed` event.
    if (op.kind == StreamOp::Kind::close) {
      std::erase_if(refused_, [&](const StreamOp& dial) { return dial.stream == op.stream; });
    }
    return;
  }
  if (op.kind == StreamOp::Kind::write) write(*row, op.bytes);
  if (op.kind == StreamOp::Kind::close) close(*row, now);
  if (op.kind == StreamOp::Kind::keep) keep(*row);
}

void StreamRows::dial(const StreamOp& op) {
  CHECK(!is_accepted(op.stream));
  const std::optional<std::size_t> row = free_row();
  if (dialled_ == limits_.streams_max || !row) {
    // The shard has a bounded number of pending connects, so this list is bounded too.
    if (refused_.size() < refused_.capacity()) refused_.push_back(op);
    return;
  }
  Stream& stream = streams_[*row];
  stream.phase = Phase::connecting;
  stream.dialled = true;
  stream.id = op.stream;
  stream.peer = op.to;
  ids_.dialled(*row, op.stream);
  ++dialled_;
  tasks_.push_back({Task::Kind::connect, *row});
}

void StreamRows::write(std::size_t row, Bytes bytes) {
  Stream& stream = streams_[row];
  CHECK(stream.phase == Phase::open && !stream.writing);
  stream.writing = true;
  // A stream that has already failed reports the failure instead of writing.
  if (stream.error_number == 0) stream.unwritten = bytes;
  if (stream.unwritten.empty()) return make_due(row);
  tasks_.push_back({Task::Kind::write, row});
}

void StreamRows::close(std::size_t row, Instant now) {
  const Stream& stream = streams_[row];
  // Close the socket without lingering if the stream never connected, has a write that is being
  // abandoned, was ended by the peer, or has failed.
  const bool abandon = stream.phase == Phase::connecting || !stream.unwritten.empty() ||
                       stream.peer_ended || stream.error_number != 0;
  abandon ? retire(row) : detach(row, now);
}

void StreamRows::keep(std::size_t row) {
  Stream& stream = streams_[row];
  if (stream.long_lived) return;
  tasks_.push_back({Task::Kind::keep_alive, row});
  if (long_lived_count_ == limits_.long_lived_max) return;
  --count_of(stream);
  stream.long_lived = true;
  ++long_lived_count_;
}

std::size_t& StreamRows::count_of(const Stream& stream) {
  if (stream.long_lived) return long_lived_count_;
  return stream.dialled ? dialled_ : accepted_;
}

void StreamRows::detach(std::size_t row, Instant now) {
  tasks_.push_back({Task::Kind::end_output, row});
  if (detached_ == limits_.streams_max) retire(oldest_detached());
  Stream& stream = streams_[row];
  ids_.forget(row);
  --count_of(stream);
  ++detached_;
  stream.phase = Phase::detached;
  stream.linger_until = now + limits_.linger_max;
  if (std::exchange(stream.chunk, {}).empty()) return;
  tasks_.push_back({Task::Kind::read, row});
}

void StreamRows::retire(std::size_t row) {
  Stream& stream = streams_[row];
  if (stream.phase == Phase::detached) {
    --detached_;
  } else {
    ids_.forget(row);
    --count_of(stream);
  }
  stream.phase = Phase::gone;
  stream.unwritten = stream.chunk = {};
  tasks_.push_back({Task::Kind::close_socket, row});
}

void StreamRows::free(std::size_t row) {
  CHECK(streams_[row].phase == Phase::gone);
  const std::uint32_t serial = streams_[row].serial;
  streams_[row] = Stream{};
  streams_[row].serial = serial + 1;
}

std::size_t StreamRows::oldest_detached() const {
  std::size_t oldest = streams_.size();
  for (std::size_t row = 0; row < streams_.size(); ++row) {
    if (streams_[row].phase != Phase::detached) continue;
    if (oldest == streams_.size() || streams_[row].linger_until < streams_[oldest].linger_until) {
      oldest = row;
    }
  }
  return oldest;
}

std::optional<std::size_t> StreamRows::free_row() const {
  for (std::size_t row = 0; row < streams_.size(); ++row) {
    if (streams_[row].phase == Phase::free) return row;
  }
  return std::nullopt;
}

std::optional<std::size_t> StreamRows::accepted(const Endpoint& peer) {
  const std::optional<std::size_t> row = free_row();
  if (accepted_ == limits_.streams_max || !row) return std::nullopt;
  Stream& stream = streams_[*row];
  stream.phase = Phase::open;
  stream.id = ids_.accepted(*row);
  stream.peer = peer;
  ++accepted_;
  make_due(*row);
  return row;
}

void StreamRows::connected(std::size_t row) {
  if (streams_[row].phase != Phase::connecting) return;
  streams_[row].phase = Phase::open;
  make_due(row);
}

void StreamRows::wrote(std::size_t row, std::size_t bytes) {
  Stream& stream = streams_[row];
  if (!known_to_shard(stream.phase) || stream.error_number != 0) return;
  CHECK(bytes <= stream.unwritten.size());
  stream.unwritten = stream.unwritten.subspan(bytes);
  if (stream.unwritten.empty()) make_due(row);
}

void StreamRows::received(std::size_t row, Bytes chunk) {
  Stream& stream = streams_[row];
  if (stream.phase == Phase::detached) return tasks_.push_back({Task::Kind::read, row});
  if (!known_to_shard(stream.phase)) return;
  CHECK(stream.chunk.empty());
  stream.chunk = chunk;
  make_due(row);
}

void StreamRows::peer_ended(std::size_t row) {
  if (streams_[row].phase == Phase::detached) return retire(row);
  if (!known_to_shard(streams_[row].phase)) return;
  streams_[row].peer_ended = true;
  make_due(row);
}

void StreamRows::failed(std::size_t row, int error_number) {
  Stream& stream = streams_[row];
  if (stream.phase == Phase::detached) return retire(row);
  if (!known_to_shard(stream.phase)) return;
  if (stream.error_number == 0) stream.error_number = error_number;
  stream.unwritten = {};
  make_due(row);
}

void StreamRows::make_due(std::size_t row) {
  if (in_due_[row]) return;
  in_due_[row] = true;
  due_.push_back(row);
}

std::optional<StreamRows::Task> StreamRows::next_task() {
  if (tasks_taken_ < tasks_.size()) return tasks_[tasks_taken_++];
  tasks_.clear();
  tasks_taken_ = 0;
  return std::nullopt;
}

std::size_t StreamRows::deliver(Instant now, StreamTransport::Sink& sink) {
  std::size_t reported = refused_.size();
  for (const StreamOp& dial : refused_) {
    sink.on_event({.kind = StreamEvent::Kind::failed,
                   .stream = dial.stream,
                   .peer = dial.to,
                   .bytes = {},
                   .error_number = ENOBUFS});
  }
  refused_.clear();
  if (now >= recheck_at_) {
    recheck_at_ = Instant::max();
    for (std::size_t row = 0; row < streams_.size(); ++row) {
      if (streams_[row].peer_ended) make_due(row);
    }
  }
  std::swap(due_, delivering_);
  for (const std::size_t row : delivering_) {
    in_due_[row] = false;
    reported += report(row, now, sink);
  }
  delivering_.clear();
  expire(now);
  return reported;
}

std::size_t StreamRows::report(std::size_t row, Instant now, StreamTransport::Sink& sink) {
  Stream& stream = streams_[row];
  if (!known_to_shard(stream.phase)) return 0;
  std::size_t reported = 0;
  const auto emit = [&](StreamEvent::Kind kind, Bytes bytes = {}) {
    sink.on_event({.kind = kind, .stream = stream.id, .peer = stream.peer, .bytes = bytes});
    ++reported;
  };
  if (!stream.announced && stream.phase != Phase::connecting) {
    stream.announced = true;
    emit(stream.dialled ? StreamEvent::Kind::connected : StreamEvent::Kind::accepted);
  }
  // Input received before a failure is delivered before the `failed` event.
  const bool more = !stream.chunk.empty();
  if (more) emit(StreamEvent::Kind::readable, std::exchange(stream.chunk, {}));
  if (stream.error_number != 0) return reported + end(row, StreamEvent::Kind::failed, sink);
  if (stream.writing && stream.unwritten.empty()) {
    stream.writing = false;
    emit(StreamEvent::Kind::written);
    if (stream.peer_ended) {  // the shard may continue its response
      make_due(row);
      return reported;
    }
  }
  // Delay `closed` until the pending write completes: the peer may be waiting for a response.
  if (stream.peer_ended && !stream.writing) {
    if (!sink.owes_response(stream.id)) return reported + end(row, StreamEvent::Kind::closed, sink);
    recheck_at_ = std::min(recheck_at_, now + recheck_interval);
    return reported;
  }
  if (more) tasks_.push_back({Task::Kind::read, row});
  return reported;
}

std::size_t StreamRows::end(std::size_t row, StreamEvent::Kind kind, StreamTransport::Sink& sink) {
  const StreamEvent event{.kind = kind,
                          .stream = streams_[row].id,
                          .peer = streams_[row].peer,
                          .bytes = {},
                          .error_number = streams_[row].error_number};
  retire(row);
  sink.on_event(event);
  return 1;
}

void StreamRows::expire(Instant now) {
  for (std::size_t row = 0; row < streams_.size() && detached_ > 0; ++row) {
    if (streams_[row].phase == Phase::detached && streams_[row].linger_until <= now) retire(row);
  }
}

Instant StreamRows::next_due() const {
  if (detached_ == 0) return recheck_at_;
  return std::min(recheck_at_, streams_[oldest_detached()].linger_until);
}

}  // namespace starling::io
