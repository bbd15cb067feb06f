#include "io/uring/streams.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>

#include "io/clock.h"
#include "io/stream_socket.h"

namespace starling::io {

namespace {

constexpr std::size_t write_bytes_max = 1u << 30;

}  // namespace

std::expected<std::unique_ptr<UringStreams>, std::string> UringStreams::create(
    const TransportOptions& options, Ring& ring, int listener, TransportCounters& counters) {
  auto buffers = BufferRing::create(
      ring, {.group = buffer_group, .buffers = chunks, .buffer_bytes = chunk_bytes});
  if (!buffers) return std::unexpected(std::move(buffers.error()));
  return std::unique_ptr<UringStreams>(
      new UringStreams(options, ring, listener, std::move(*buffers), counters));
}

UringStreams::UringStreams(const TransportOptions& options, Ring& ring, int listener,
                           BufferRing buffers, TransportCounters& counters)
    : ring_(&ring),
      listener_(listener),
      zone_(options.zone),
      buffers_(std::move(buffers)),
      counters_(&counters),
      rows_({.streams_max = options.streams_max,
             .linger_max = options.linger_max,
             .long_lived_max = options.long_lived_max}),
      links_(rows_.size()) {
  starved_.reserve(rows_.size());
}

void UringStreams::submit(std::span<const StreamOp> ops) {
  const Instant now = MonotonicClock::now();
  for (const StreamOp& op : ops) {
    rows_.submit(op, now);
    carry_out_tasks();
  }
}

std::size_t UringStreams::deliver(StreamTransport::Sink& sink) {
  std::size_t delivered = 0;
  if (!rows_.idle() || accept_pause_.active()) {
    const Instant now = MonotonicClock::now();
    accept_pause_.end_if_over(now);
    delivered = rows_.deliver(now, sink);
    carry_out_tasks();
  }
  arm_accepts();
  return delivered;
}

void UringStreams::carry_out_tasks() {
  while (const std::optional<StreamRows::Task> task = rows_.next_task()) {
    const std::size_t row = task->row;
    switch (task->kind) {
      case StreamRows::Task::Kind::connect:
        connect(row);
        break;
      case StreamRows::Task::Kind::write:
        prepare_write(row);
        break;
      case StreamRows::Task::Kind::read:
        give_chunk_back(row);
        prepare_read(row);
        break;
      case StreamRows::Task::Kind::end_output:
        ::shutdown(links_[row].socket.descriptor(), SHUT_WR);
        break;
      case StreamRows::Task::Kind::keep_alive:
        keep_alive(links_[row].socket);
        break;
      case StreamRows::Task::Kind::close_socket:
        close_socket(row);
        break;
    }
  }
}

void UringStreams::connect(std::size_t row) {
  Link& link = links_[row];
  auto socket = open_stream_socket(rows_[row].peer, zone_, 0, link.address);
  if (!socket) return rows_.failed(row, socket.error());
  link.socket = std::move(*socket);
  count(counters_->streams_dialled);
  io_uring_sqe* const sqe = ring_->prepare(tag(RingTag::Kind::connect, row));
  io_uring_prep_connect(sqe, link.socket.descriptor(), link.address.get(), link.address.bytes);
  link.connecting = true;
}

void UringStreams::prepare_write(std::size_t row) {
  Link& link = links_[row];
  const Bytes rest = rows_[row].unwritten;
  io_uring_sqe* const sqe = ring_->prepare(tag(RingTag::Kind::write, row));
  io_uring_prep_send(sqe, link.socket.descriptor(), rest.data(),
                     std::min(rest.size(), write_bytes_max), MSG_DONTWAIT | MSG_NOSIGNAL);
  link.writing = true;
  link.waiting_for_space = false;
}

void UringStreams::prepare_read(std::size_t row) {
  io_uring_sqe* const sqe = ring_->prepare(tag(RingTag::Kind::read, row));
  io_uring_prep_recv(sqe, links_[row].socket.descriptor(), nullptr, chunk_bytes, 0);
  sqe->flags |= IOSQE_BUFFER_SELECT;
  sqe->buf_group = buffer_group;
  links_[row].reading = true;
}

void UringStreams::close_socket(std::size_t row) {
  const Link& link = links_[row];
  std::erase(starved_, row);
  give_chunk_back(row);
  if (link.connecting) cancel(tag(RingTag::Kind::connect, row));
  if (link.reading) cancel(tag(RingTag::Kind::read, row));
  if (link.writing) {
    cancel(tag(link.waiting_for_space ? RingTag::Kind::writable : RingTag::Kind::write, row));
  }
  free_if_idle(row);
}

void UringStreams::free_if_idle(std::size_t row) {
  if (!links_[row].idle()) return;
  links_[row] = Link{};
  rows_.free(row);
}

void UringStreams::cancel(RingTag target) {
  io_uring_sqe* const sqe = ring_->prepare({.kind = RingTag::Kind::ignored});
  io_uring_prep_cancel64(sqe, target.packed(), 0);
  sqe->flags |= IOSQE_CQE_SKIP_SUCCESS;
}

void UringStreams::give_chunk_back(std::size_t row) {
  if (!links_[row].has_chunk) return;
  links_[row].has_chunk = false;
  --chunks_held_;
  buffers_.give(links_[row].chunk);
  feed_starved();
}

void UringStreams::feed_starved() {
  for (const std::size_t row : starved_) prepare_read(row);
  starved_.clear();
}

RingTag UringStreams::tag(RingTag::Kind kind, std::size_t row) const {
  return {kind, static_cast<std::uint16_t>(row), rows_[row].serial};
}

void UringStreams::arm_accepts() {
  if (listener_ < 0 || accept_pause_.active()) return;
  for (std::size_t which = 0; which < accepts; ++which) {
    Accept& accept = accepts_[which];
    if (accept.under_way) continue;
    // Each accept in flight reserves one row.
    if (accepts_under_way_ >= rows_.space()) return;
    accept.address.bytes = sizeof accept.address.storage;
    io_uring_sqe* const sqe =
        ring_->prepare({RingTag::Kind::accept, static_cast<std::uint16_t>(which), 0});
    io_uring_prep_accept(sqe, listener_, accept.address.get(), &accept.address.bytes, SOCK_CLOEXEC);
    accept.under_way = true;
    ++accepts_under_way_;
  }
}

void UringStreams::on_completion(RingTag completed, int result, unsigned flags) {
  if (completed.kind == RingTag::Kind::accept) return on_accept(completed.slot, result);
  const std::size_t row = completed.slot;
  // A row is reused only after its last completion.
  CHECK(row < rows_.size() && rows_[row].serial == completed.serial);
  const bool gone = rows_[row].phase == StreamRows::Phase::gone;
  if (completed.kind == RingTag::Kind::connect) on_connect(row, result);
  if (completed.kind == RingTag::Kind::read) on_read(row, result, flags);
  if (completed.kind == RingTag::Kind::write) on_write(row, result);
  if (completed.kind == RingTag::Kind::writable) on_writable(row);
  if (gone) return free_if_idle(row);
  carry_out_tasks();
}

void UringStreams::on_accept(std::size_t which, int result) {
  accepts_[which].under_way = false;
  --accepts_under_way_;
  if (result < 0) {
    if (accept_pause_.failed(-result, MonotonicClock::now())) count(counters_->accept_failed);
    return;
  }
  accept_pause_.succeeded();
  File socket(result);
  const std::optional<std::size_t> row =
      rows_.accepted(to_endpoint(accepts_[which].address.storage));
  if (!row) return count(counters_->accept_failed);
  disable_nagle(socket);
  links_[*row].socket = std::move(socket);
  count(counters_->streams_accepted);
  prepare_read(*row);
}

void UringStreams::on_connect(std::size_t row, int result) {
  links_[row].connecting = false;
  if (result != 0) return rows_.failed(row, -result);
  rows_.connected(row);
  if (rows_[row].phase == StreamRows::Phase::open) prepare_read(row);
}

void UringStreams::on_read(std::size_t row, int result, unsigned flags) {
  Link& link = links_[row];
  link.reading = false;
  if ((flags & IORING_CQE_F_BUFFER) != 0) {
    link.has_chunk = true;
    link.chunk = buffers_.take(flags);
    ++chunks_held_;
  }
  const bool gone = rows_[row].phase == StreamRows::Phase::gone;
  if (result > 0 && !gone) {
    CHECK(link.has_chunk);
    return rows_.received(row, buffers_.at(link.chunk).first(static_cast<std::size_t>(result)));
  }
  give_chunk_back(row);
  if (gone) return;
  if (result == 0) return rows_.peer_ended(row);
  if (result == -EINTR) return prepare_read(row);
  if (result != -ENOBUFS) return rows_.failed(row, -result);
  // Retry when the shard returns a buffer, or immediately if it holds none.
  starved_.push_back(row);
  if (chunks_held_ == 0) feed_starved();
}

void UringStreams::on_write(std::size_t row, int result) {
  Link& link = links_[row];
  link.writing = false;
  if (result > 0) rows_.wrote(row, static_cast<std::size_t>(result));
  if (result < 0 && result != -EAGAIN && result != -EINTR) rows_.failed(row, -result);
  if (rows_[row].unwritten.empty()) return;
  io_uring_sqe* const sqe = ring_->prepare(tag(RingTag::Kind::writable, row));
  io_uring_prep_poll_add(sqe, link.socket.descriptor(), POLLOUT);
  link.writing = link.waiting_for_space = true;
}

void UringStreams::on_writable(std::size_t row) {
  links_[row].writing = false;
  if (rows_[row].unwritten.empty()) return;
  prepare_write(row);
  urgent_ = true;
}

}  // namespace starling::io
