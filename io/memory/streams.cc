#include "io/memory/streams.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "io/clock.h"
#include "io/memory/transport.h"

namespace starling::io {

MemoryStreams::MemoryStreams(const TransportOptions& options, Switchboard& switchboard,
                             MemoryTransport& transport, TransportCounters& counters)
    : switchboard_(&switchboard),
      transport_(&transport),
      counters_(&counters),
      streams_max_(options.streams_max),
      long_lived_max_(options.long_lived_max),
      linger_max_(options.linger_max),
      streams_(2 * options.streams_max + options.long_lived_max),
      ids_(streams_.size()),
      chunk_(chunk_bytes) {
  refused_.reserve(streams_.size());
}

void MemoryStreams::submit(std::span<const StreamOp> ops) {
  const std::lock_guard lock(switchboard_->mutex);
  for (const StreamOp& op : ops) {
    if (op.kind == StreamOp::Kind::connect) {
      connect(op);
      continue;
    }
    const std::optional<std::size_t> row = ids_.find(op.stream);
    if (!row) {
      // The stream has already ended, or its connect was rejected. In the second case, a close
      // cancels the pending `failed` event.
      if (op.kind == StreamOp::Kind::close) {
        std::erase_if(refused_,
                      [&](const StreamEvent& event) { return event.stream == op.stream; });
      }
      continue;
    }
    Stream& stream = streams_[*row];
    if (op.kind == StreamOp::Kind::close) close(*row);
    if (op.kind == StreamOp::Kind::keep) keep(*row);
    if (op.kind == StreamOp::Kind::write) {
      CHECK(stream.phase == Phase::open && !stream.writing && !stream.finishing);
      stream.writing = true;
      stream.unwritten = op.bytes;
      continue_write(stream);
    }
    if (op.kind == StreamOp::Kind::finish) {
      stream.finishing = true;
      if (!stream.writing) half_close(*row);
    }
  }
  attention_ = true;
}

void MemoryStreams::connect(const StreamOp& op) {
  CHECK(!is_accepted(op.stream));
  const auto refuse = [&](int error_number) {
    if (refused_.size() == refused_.capacity()) return;
    refused_.push_back({.kind = StreamEvent::Kind::failed,
                        .stream = op.stream,
                        .peer = op.to,
                        .bytes = {},
                        .error_number = error_number});
  };
  if (dialled_ == streams_max_) return refuse(ENOBUFS);
  MemoryTransport* const target = switchboard_->find(op.to);
  if (target == nullptr) return refuse(ECONNREFUSED);
  MemoryStreams& there = target->memory_streams();
  if (there.backlog_.size() == backlog_max) return refuse(ETIMEDOUT);
  auto connection = std::make_shared<Connection>();
  connection->side[0] = this;
  connection->from = transport_->bound();
  const std::size_t row = take_row();
  Stream& stream = streams_[row];
  stream.phase = Phase::open;
  stream.dialled = true;
  stream.id = op.stream;
  stream.peer = op.to;
  stream.connection = connection;
  stream.side = 0;
  ids_.dialled(row, op.stream);
  ++dialled_;
  count(counters_->streams_dialled);
  there.backlog_.push_back(std::move(connection));
  there.attention_ = true;
  target->notify();
}

void MemoryStreams::continue_write(Stream& stream) {
  Pipe& pipe = stream.outgoing();
  if (pipe.reset) {
    stream.error_number = ECONNRESET;
    stream.unwritten = {};
  } else if (pipe.ended || stream.connection == nullptr) {
    stream.unwritten = {};  // the reader has closed
  }
  std::size_t moved = 0;
  if (!stream.unwritten.empty() && pipe.bytes == nullptr) {
    pipe.bytes = std::make_unique_for_overwrite<std::byte[]>(pipe_bytes);
  }
  while (!stream.unwritten.empty() && pipe.space() > 0) {
    const std::size_t at = pipe.put % pipe_bytes;
    const std::size_t run = std::min({stream.unwritten.size(), pipe.space(), pipe_bytes - at});
    std::memcpy(pipe.bytes.get() + at, stream.unwritten.data(), run);
    stream.unwritten = stream.unwritten.subspan(run);
    pipe.put += run;
    moved += run;
  }
  if (moved > 0) notify_peer(stream);
}

void MemoryStreams::half_close(std::size_t row) {
  Stream& stream = streams_[row];
  if (stream.phase != Phase::open) return;
  stream.outgoing().ended = true;
  notify_peer(stream);
  stream.phase = Phase::half_closed;
  stream.linger_until = MonotonicClock::now() + linger_max_;
}

void MemoryStreams::keep(std::size_t row) {
  Stream& stream = streams_[row];
  if (stream.long_lived || long_lived_count_ == long_lived_max_) return;
  --count_of(stream);
  stream.long_lived = true;
  ++long_lived_count_;
}

std::size_t& MemoryStreams::count_of(const Stream& stream) {
  if (stream.long_lived) return long_lived_count_;
  return stream.dialled ? dialled_ : accepted_;
}

void MemoryStreams::close(std::size_t row) {
  Stream& stream = streams_[row];
  if (!stream.unwritten.empty()) stream.outgoing().reset = true;
  free(row);
}

// Ends the stream in both directions and frees its row. Further writes by the peer are discarded.
// Bytes already written to the peer stay readable.
void MemoryStreams::free(std::size_t row) {
  Stream& stream = streams_[row];
  stream.outgoing().ended = true;
  stream.incoming().ended = true;
  notify_peer(stream);
  stream.connection->side[stream.side] = nullptr;
  ids_.forget(row);
  --count_of(stream);
  stream = Stream{};
}

void MemoryStreams::abandon_all() {
  for (std::size_t row = 0; row < streams_.size(); ++row) {
    Stream& stream = streams_[row];
    if (stream.phase == Phase::free) continue;
    if (stream.incoming().size() > 0) stream.outgoing().reset = stream.incoming().reset = true;
    free(row);
  }
  for (const std::shared_ptr<Connection>& waiting : backlog_) {
    waiting->to[0].reset = waiting->to[1].reset = true;
    MemoryStreams* const dialer = waiting->side[0];
    if (dialer == nullptr) continue;
    dialer->attention_ = true;
    dialer->transport_->notify();
  }
  backlog_.clear();
}

void MemoryStreams::notify_peer(const Stream& stream) {
  MemoryStreams* const peer = stream.connection->side[1 - stream.side];
  if (peer == nullptr) return;
  peer->attention_ = true;
  peer->transport_->notify();
}

std::size_t MemoryStreams::take_row() {
  std::size_t row = 0;
  while (streams_[row].phase != Phase::free) ++row;
  return row;
}

void MemoryStreams::accept_waiting() {
  while (!backlog_.empty() && accepted_ < streams_max_) {
    const std::size_t row = take_row();
    Stream& stream = streams_[row];
    stream.connection = std::move(backlog_.front());
    backlog_.pop_front();
    stream.connection->side[1] = this;
    stream.side = 1;
    stream.phase = Phase::open;
    stream.peer = stream.connection->from;
    stream.id = ids_.accepted(row);
    ++accepted_;
    count(counters_->streams_accepted);
  }
}

std::size_t MemoryStreams::deliver(Sink& sink) {
  std::unique_lock lock(switchboard_->mutex);
  const Instant now = MonotonicClock::now();
  if (!attention_ && next_due() > now) return 0;
  attention_ = false;
  accept_waiting();
  std::size_t delivered = refused_.size();
  lock.unlock();
  // No lock is needed: only this thread modifies refused_.
  for (const StreamEvent& event : refused_) sink.on_event(event);
  refused_.clear();
  for (std::size_t row = 0; row < streams_.size(); ++row) {
    lock.lock();
    const RowEvents collected = collect_events(row, now);
    lock.unlock();
    for (const StreamEvent& event : std::span(collected.events).first(collected.count)) {
      sink.on_event(event);
    }
    delivered += collected.count;
  }
  return delivered;
}

MemoryStreams::RowEvents MemoryStreams::collect_events(std::size_t row, Instant now) {
  Stream& stream = streams_[row];
  RowEvents collected;
  if (stream.phase == Phase::free) return collected;
  const auto emit = [&](StreamEvent::Kind kind, Bytes bytes = {}, int error_number = 0) {
    collected.events[collected.count++] = {.kind = kind,
                                           .stream = stream.id,
                                           .peer = stream.peer,
                                           .bytes = bytes,
                                           .error_number = error_number};
  };
  if (!stream.announced) {
    stream.announced = true;
    emit(stream.dialled ? StreamEvent::Kind::connected : StreamEvent::Kind::accepted);
  }
  // After a reset, one last chunk of input is delivered before the `failed` event.
  Pipe& incoming = stream.incoming();
  const std::size_t got = take_chunk(incoming);
  if (got > 0) {
    emit(StreamEvent::Kind::readable, Bytes(chunk_).first(got));
    notify_peer(stream);  // the pipe has space again
    attention_ = attention_ || incoming.size() > 0 || incoming.ended;
  }
  if (incoming.reset || stream.error_number != 0) {
    emit(StreamEvent::Kind::failed, {}, ECONNRESET);
    free(row);
    attention_ = true;  // the freed row can take a connection from the backlog
    return collected;
  }
  if (stream.writing) continue_write(stream);
  if (stream.error_number != 0) attention_ = true;
  if (stream.writing && stream.unwritten.empty() && stream.error_number == 0) {
    stream.writing = false;
    emit(StreamEvent::Kind::written);
    if (stream.finishing) half_close(row);
  }
  const bool peer_ended = incoming.ended && incoming.size() == 0 && got == 0;
  const bool lingered = stream.phase == Phase::half_closed && stream.linger_until <= now;
  if ((peer_ended && !stream.writing) || lingered) {
    emit(StreamEvent::Kind::closed);
    free(row);
    attention_ = true;
  }
  return collected;
}

std::size_t MemoryStreams::take_chunk(Pipe& pipe) {
  const std::size_t got = std::min(pipe.size(), chunk_.size());
  if (got == 0) return 0;
  const std::size_t at = pipe.taken % pipe_bytes;
  const std::size_t run = std::min(got, pipe_bytes - at);
  std::memcpy(chunk_.data(), pipe.bytes.get() + at, run);
  std::memcpy(chunk_.data() + run, pipe.bytes.get(), got - run);
  pipe.taken += got;
  return got;
}

Instant MemoryStreams::next_due() const {
  Instant next = Instant::max();
  for (const Stream& stream : streams_) {
    if (stream.phase == Phase::half_closed) next = std::min(next, stream.linger_until);
  }
  return next;
}

}  // namespace starling::io
